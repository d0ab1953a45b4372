import { readFile } from './atomic-file.ts'
import { errnoOf, MqError, messageOf } from './errors.ts'
import { isInLog, LOG_LOCK_DIR, rootDirOf } from './host/lock/owner-files.ts'
import type { Disk, DiskLock, LogFolder, Logger } from './host.ts'
import { LogLockedError } from './log-locked-error.ts'

/** A commit log folder, with the properties that decide how it is locked. */
export interface LogLocation extends LogFolder {
  /** Whether the folder is a mount point. */
  readonly isMount: boolean
}

/** Describes a commit log folder of a store. Both paths must have their symbolic links resolved. */
export function logLocationOf(disk: Disk, rootDir: string, dir: string): LogLocation {
  const mount = disk.mountOfSync?.(dir) ?? '/'
  const isApart = !dir.startsWith(`${rootDir}/`) || mount.startsWith(`${rootDir}/`)
  return { dir, isApart, isMount: mount === dir }
}

/** @throws MqError storeLocked; the disk's error */
export async function takeLockFile(
  disk: Disk,
  path: string,
  log: Logger,
  logs?: readonly LogFolder[],
): Promise<DiskLock> {
  return disk.lock ? disk.lock(path, log, logs) : disk.lockSync(path)
}

/**
 * Locks a commit log folder that the lock of its store does not fully protect.
 * @param to `locks` receives the new locks; `ownPath` is the lock file of the store
 * @throws LogLockedError; the disk's error
 */
export async function lockLogFolder(
  disk: Disk,
  place: LogLocation,
  to: { readonly log: Logger; readonly locks: DiskLock[]; readonly ownPath: string },
): Promise<void> {
  const paths = logLockPaths(disk, place)
  const failures: unknown[] = []
  for (const path of paths) {
    if (isOwnLock(disk, path, to.ownPath)) continue
    try {
      to.locks.push(await takeLogLock(disk, path, to.log))
    } catch (error) {
      if (!['EACCES', 'EPERM', 'EROFS'].includes(errnoOf(error) ?? '')) throw error
      failures.push(error)
    }
  }
  // Continue if any of the lock files could be locked: the parent folder may belong to another user.
  if (failures.length === 0 || failures.length < paths.length) return
  to.log.warn(
    { path: place.dir, error: messageOf(failures[0]) },
    'could not lock the commit log folder; make sure that no other broker uses it',
  )
}

async function takeLogLock(disk: Disk, path: string, log: Logger): Promise<DiskLock> {
  const dir = rootDirOf(path)
  if (!disk.statSync(dir)) disk.mkdirSync(dir)
  try {
    return await takeLockFile(disk, path, log)
  } catch (error) {
    throw error instanceof MqError ? new LogLockedError(error.message, { cause: error }) : error
  }
}

/**
 * Returns the lock files of a commit log folder. A mount point may be mounted in other places too,
 * where the files next to it differ, so its lock file is inside the folder. A lock file that exists
 * inside is also used by processes for which the folder is not a mount point.
 */
function logLockPaths(disk: Disk, { dir, isApart, isMount }: LogLocation): string[] {
  const inside = `${dir}/${LOG_LOCK_DIR}`
  const paths = isMount || disk.statSync(inside) ? [`${inside}/lock`] : []
  if (!isApart) return paths
  // a folder named `commitlog` may belong to another store, whose lock file is next to it
  return [...paths, dir.endsWith('/commitlog') ? `${rootDirOf(dir)}/lock` : `${dir}.lock`]
}

/** Whether the lock file next to a commit log is the store's own, reached by another path. */
function isOwnLock(disk: Disk, path: string, ownPath: string): boolean {
  if (isInLog(path)) return false
  const own = readFile(disk, ownPath)
  return own !== undefined && own.length > 0 && readFile(disk, path)?.equals(own) === true
}
