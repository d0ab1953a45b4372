import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { LockedDisk } from '../base/locked-disk.ts'

/**
 * Locks a folder the way a broker locks its store, so that a killed process leaves no lock behind.
 * @param refusal the error message if another process holds the lock
 * @throws MqError storeLocked; the disk's error
 */
export async function lockFolder(
  { disk, log }: Pick<Host, 'disk' | 'log'>,
  rootDir: string,
  refusal: string,
): Promise<LockedDisk> {
  try {
    return await LockedDisk.take(disk, { rootDir }, log)
  } catch (cause) {
    if (!(cause instanceof MqError) || cause.kind !== 'storeLocked') throw cause
    throw new MqError('storeLocked', refusal, { cause })
  }
}
