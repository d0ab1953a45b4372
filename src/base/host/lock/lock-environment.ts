import type { Timer } from '../../host.ts'
import type { LockOwner, OwnerInfo } from './lock-owner.ts'

/** Whether an owner is still running. `unseen`: not visible from here, so its files must be watched. */
export type OwnerState = 'running' | 'ended' | 'unseen'

/**
 * Everything that locking needs from a machine: files, time and other processes. Implemented by the
 * real machine, and by simulated ones that share a disk in tests. For small files only. Paths as in
 * `Disk`.
 */
export interface LockEnvironment {
  readonly self: LockOwner
  readonly note: Omit<OwnerInfo, 'hasSocket'>
  /** Returns undefined if the file does not exist. */
  readSync(path: string): string | undefined
  /** Like `readSync`, without blocking the event loop. */
  read(path: string): Promise<string | undefined>
  /** Overwrites the beginning of the file. The rest of a longer file remains. */
  writeSync(path: string, text: string): void
  /**
   * Like `writeSync`, without blocking the event loop.
   * @throws ENOENT if the file does not exist
   */
  rewrite(path: string, text: string): Promise<void>
  /** Deletes a file. No error if it does not exist. */
  removeSync(path: string): void
  /**
   * Atomically replaces a file by one with this text, if it still contains `before`.
   * @returns whether it was replaced
   */
  swapSync(path: string, before: string | undefined, text: string): boolean
  /** Removes a file if it still contains this text. */
  clearSync(path: string, text: string): void
  /**
   * Calls `onChange` soon after the file was written or replaced. Not reliable: network file
   * systems and some others report no changes.
   * @returns a function that stops watching; undefined if watching is not possible
   */
  watch(path: string, onChange: () => void): (() => void) | undefined
  /** When a file was last modified, in ms since 1970. Undefined if it does not exist. */
  modifiedMs(path: string): number | undefined
  /**
   * Creates a directory.
   * @returns whether it was missing
   */
  makeDirSync(path: string): boolean
  /** Removes a directory if it is empty. */
  removeDirSync(path: string): void
  listSync(path: string): string[]
  /**
   * File names, times and sizes of commit logs and a store as one text, which changes whenever a
   * broker writes there, and the time since the last change.
   */
  activity(logDirs: readonly string[], rootDir?: string): { readonly text: string; readonly ageMs: number }
  /**
   * Listens on a socket, so that other processes can see that this one is running.
   * @returns a function that stops listening; undefined if the file system does not support sockets
   */
  listen(path: string): (() => void) | undefined
  /** Whether the owner is running. `socketPath` is the path of its socket, if it has one. */
  stateOf(owner: LockOwner, note: OwnerInfo, socketPath: string): Promise<OwnerState>
  /** Whether the owner is a running process of this machine, judging by its process id. */
  isRunningLocally(owner: LockOwner): boolean
  /**
   * Describes another process that holds a kernel lock on the file, as a running RocketMQ broker
   * does. Undefined if there is none.
   */
  kernelLockOwner(path: string): string | undefined
  /**
   * Describes another process that has files of this commit log mapped into memory, as a running
   * RocketMQ broker does. Undefined if there is none.
   */
  commitLogUser(logDir: string): Promise<string | undefined>
  monoMs(): number
  nowMs(): number
  pause(ms: number): Promise<void>
  /** A timer that does not keep the process running. */
  after(ms: number, callback: () => void): Timer
}
