import fs from 'node:fs'
import { basename, dirname } from 'node:path'
import { MqError } from '../../errors.ts'
import type { DiskLock, LogFolder, Logger } from '../../host.ts'
import { checkUnlocked, takeLock, takeLockSync } from '../lock/take-lock.ts'
import { RealLockEnvironment } from './real-lock-environment.ts'
import { withSlashes } from './slashes.ts'

/** Real paths of the lock files held by this process. */
const heldLockPaths = new Set<string>()

const silentLog: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

/** @throws MqError storeLocked if any process holds the lock, including this one */
export async function lockFile(path: string, log: Logger, logs?: readonly LogFolder[]): Promise<DiskLock> {
  const { realPath, onReleased } = registerLockPath(path)
  try {
    return await takeLock(new RealLockEnvironment(), { path: realPath, log, logs, onReleased })
  } catch (error) {
    onReleased()
    throw error
  }
}

/** Like `lockFile`, but takes no lock. */
export async function checkFileUnlocked(
  path: string,
  log: Logger,
  logs?: readonly LogFolder[],
): Promise<void> {
  const { realPath, onReleased } = registerLockPath(path)
  await checkUnlocked(new RealLockEnvironment(), { path: realPath, log, logs, onReleased }).finally(
    onReleased,
  )
}

/** @throws MqError storeLocked if a visible process holds the lock, including this one */
export function lockFileSync(path: string): DiskLock {
  const { realPath, onReleased } = registerLockPath(path)
  try {
    return takeLockSync(new RealLockEnvironment(), { path: realPath, log: silentLog, onReleased })
  } catch (error) {
    onReleased()
    throw error
  }
}

function registerLockPath(path: string): { readonly realPath: string; onReleased(): void } {
  const realPath = `${withSlashes(fs.realpathSync(dirname(path)))}/${basename(path)}`
  if (heldLockPaths.has(realPath)) throw new MqError('storeLocked', `${path} is locked by this process`)
  heldLockPaths.add(realPath)
  return { realPath, onReleased: () => void heldLockPaths.delete(realPath) }
}
