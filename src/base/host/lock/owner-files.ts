import { basename, dirname } from 'node:path'
import type { LockEnvironment } from './lock-environment.ts'
import { type LockOwner, type OwnerInfo, ownerId, parseOwnerInfo } from './lock-owner.ts'

/** Returns the directory that a lock file protects. */
export function rootDirOf(lockPath: string): string {
  return dirname(lockPath)
}

/**
 * Folder for the lock inside a commit log. RocketMQ ignores folders there since 5.1, but treats
 * every file as part of the commit log. It expects the newest file at the end of the sorted list,
 * so this name is sorted first.
 */
export const LOG_LOCK_DIR = '.ternmq-lock'

/**
 * Whether the lock is inside a commit log. Such a lock is deleted on release, because RocketMQ
 * before 5.1 refuses a commit log that contains a folder.
 */
export function isInLog(lockPath: string): boolean {
  return basename(rootDirOf(lockPath)) === LOG_LOCK_DIR
}

/** Directory for the heartbeat files and sockets of lock owners. Other programs do not touch files there. */
export function ownerDirOf(lockPath: string): string {
  return isInLog(lockPath) ? rootDirOf(lockPath) : `${rootDirOf(lockPath)}/ternmq`
}

/** Path of the timer wheel file, which a RocketMQ broker writes first, seconds before it takes the lock. */
export function timerWheelOf(lockPath: string): string {
  return `${rootDirOf(lockPath)}/timerwheel`
}

/** Prefix for the files of all owners of this lock. Several locks may use the same directory. */
export function ownerPrefixOf(lockPath: string): string {
  return `${basename(lockPath)}-owner-`
}

export function heartbeatPathOf(lockPath: string, owner: LockOwner): string {
  return `${ownerDirOf(lockPath)}/${ownerPrefixOf(lockPath)}${ownerId(owner)}`
}

export function socketPathOf(lockPath: string, owner: LockOwner): string {
  return `${heartbeatPathOf(lockPath, owner)}.sock`
}

export function readOwnerInfo(
  world: LockEnvironment,
  lockPath: string,
  owner: LockOwner,
): OwnerInfo | undefined {
  return parseOwnerInfo(world.readSync(heartbeatPathOf(lockPath, owner)))
}
