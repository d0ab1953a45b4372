import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { LockedDisk } from '../base/locked-disk.ts'

/**
 * Locks a folder as a broker locks its store, so that a kill leaves no lock behind.
 * @param refusal the message if another process has it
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
