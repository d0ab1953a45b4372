import { MqError } from '../../errors.ts'
import type { DiskLock, LogFolder } from '../../host.ts'
import { LogLockedError } from '../../log-locked-error.ts'
import { HeldLock, type LockRequest } from './held-lock.ts'
import type { LockEnvironment } from './lock-environment.ts'
import { describeOwner, type LockOwner, type OwnerInfo, parseLockOwner } from './lock-owner.ts'
import { heartbeatPathOf, LOG_LOCK_DIR, readOwnerInfo, rootDirOf, socketPathOf } from './owner-files.ts'

/** Attempts before giving up because other processes were faster. */
const ATTEMPTS_MAX = 20

/** A lock owner whose process is not visible counts as dead after this long without a heartbeat (one per second). */
export const WATCH_MS = 5000

/** How long a store is watched for writes. RocketMQ, and an older TernMQ with traffic, rewrite files every 10 s. */
const STORE_WATCH_MS = 12_000

/**
 * How long a commit log is watched for writes. RocketMQ flushes it at least every 10 s, and the next message changes
 * the file's modification time.
 */
const LOG_WATCH_MS = 15_000

/** A store's files may be this much newer than its released lock (as in a copy) and still count as closed. */
const CLOSE_TOLERANCE_MS = 1000

/** A store whose files are all older than this has no running broker. Includes a margin for clock differences. */
const RECENT_MS_MAX = 20_000

const POLL_MS = 250

/** Error hint for the lock of an older TernMQ, which may be running on another machine or have been killed. */
const OLD_VERSION_HINT =
  '. If that process is still running in another container or on another machine, stop it and start this one again: ' +
  'it cannot be detected while it is idle, and messages sent to it from now on are lost'

/** A lock owner that was watched and wrote no heartbeat. */
interface SilentOwner {
  readonly notePath: string
  readonly noteText: string | undefined
}

/**
 * Locks a file for this process. First looks for owners in other containers and on other machines,
 * and for RocketMQ brokers. Owners whose process is not visible are watched for some seconds, which
 * is logged.
 * @throws MqError storeLocked, with the owner in its message
 */
export async function takeLock(world: LockEnvironment, request: LockRequest): Promise<DiskLock> {
  const { path } = request
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const before = world.readSync(path)
    const search = new OwnerSearch(world, request, before ?? '')
    const silent = await search.run()
    const lock = HeldLock.tryAcquire(world, request, before)
    if (!lock) continue
    if (silent && world.readSync(silent.notePath) !== silent.noteText) {
      lock.restore(before ?? '')
      continue
    }
    lock.removeStaleFiles()
    return lock
  }
  throw new MqError('storeLocked', `could not lock ${path}: other processes keep taking it`)
}

/**
 * Searches for an owner as `takeLock` does, without a change.
 * @throws MqError storeLocked
 */
export async function checkUnlocked(world: LockEnvironment, request: LockRequest): Promise<void> {
  await new OwnerSearch(world, request, world.readSync(request.path) ?? '').run()
}

/**
 * Like `takeLock`, but synchronous. Detects only processes in the same process id namespace.
 * @throws MqError storeLocked
 */
export function takeLockSync(world: LockEnvironment, request: LockRequest): DiskLock {
  const { path } = request
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const before = world.readSync(path)
    const owner = parseLockOwner(before ?? '')
    if (owner && world.isRunningLocally(owner))
      throw lockedError(path, ownerText(world, path, owner) + deleteHint(path, owner))
    const lock = HeldLock.tryAcquire(world, request, before)
    if (lock) return lock
  }
  throw new MqError('storeLocked', `could not lock ${path}: other processes keep taking it`)
}

/** Searches for a running owner of a lock file with the content `before`. */
class OwnerSearch {
  readonly #world: LockEnvironment
  readonly #path: string
  readonly #previousLockText: string
  readonly #log: LockRequest['log']
  readonly #logs: readonly LogFolder[]

  constructor(world: LockEnvironment, { path, log, logs = [] }: LockRequest, before: string) {
    this.#world = world
    this.#path = path
    this.#previousLockText = before
    this.#log = log
    this.#logs = logs
  }

  /**
   * @returns the owner that was watched and wrote no heartbeat, if any
   * @throws MqError storeLocked if an owner is running
   */
  async run(): Promise<SilentOwner | undefined> {
    const [world, path, before] = [this.#world, this.#path, this.#previousLockText]
    const kernelOwner = world.kernelLockOwner(path)
    if (kernelOwner !== undefined) throw lockedError(path, kernelOwner)
    for (const { dir } of this.#logs) {
      const user = await world.commitLogUser(dir)
      if (user !== undefined) throw new LogLockedError(`the commit log folder ${dir} is in use by ${user}`)
    }
    // The lock was released, or there was no lock file.
    if (before === '') {
      await this.#watchLog()
      return undefined
    }
    const owner = parseLockOwner(before)
    const note = owner && readOwnerInfo(world, path, owner)
    if (owner && note) return this.#checkRecordedOwner(owner, note)
    if (owner && world.isRunningLocally(owner)) throw lockedError(path, oldVersionOwnerText(path, owner))
    if (owner) await this.#watchStore(`an earlier TernMQ version (process ${owner.pid})`, OLD_VERSION_HINT)
    else await this.#watchStore('RocketMQ')
    return undefined
  }

  async #checkRecordedOwner(owner: LockOwner, note: OwnerInfo): Promise<SilentOwner | undefined> {
    const [world, path] = [this.#world, this.#path]
    const state = await world.stateOf(owner, note, socketPathOf(path, owner))
    const ownerName = ownerText(world, path, owner)
    if (state === 'running') throw lockedError(path, ownerName)
    if (state === 'ended') return undefined
    const notePath = heartbeatPathOf(path, owner)
    const noteText = world.readSync(notePath)
    const seconds = WATCH_MS / 1000
    this.#log.warn(
      { path, waitMs: WATCH_MS },
      `the store was last used by ${ownerName}, which is not visible from here; waiting up to ${seconds} s for its heartbeat`,
    )
    const hasChanged = await this.#watch(WATCH_MS, () => {
      const text = world.readSync(notePath)
      return text !== undefined && text !== noteText
    })
    if (hasChanged) throw lockedError(path, ownerName)
    return { notePath, noteText }
  }

  /**
   * Handles lock owners without a heartbeat file. If the store was not closed and its files are recent, it may be in
   * use in another container.
   */
  async #watchStore(ownerName: string, hint = ''): Promise<void> {
    const [world, path] = [this.#world, this.#path]
    const rootDir = rootDirOf(path)
    if (world.readSync(`${rootDir}/abort`) === undefined) return
    const logDirs = this.#logs.map(({ dir }) => dir)
    const before = world.activity(logDirs, rootDir)
    if (Math.abs(before.ageMs) > RECENT_MS_MAX) {
      if (hint !== '') this.#log.warn({ path }, `the store was used by ${ownerName} and not closed${hint}`)
      return
    }
    const seconds = STORE_WATCH_MS / 1000
    this.#log.warn(
      { path, waitMs: STORE_WATCH_MS },
      `the store was recently used by ${ownerName} and not closed; watching its files for ${seconds} s to see whether it is still in use${hint}`,
    )
    const hasChanged = await this.#watch(STORE_WATCH_MS, () => {
      return world.activity(logDirs, rootDir).text !== before.text
    })
    if (hasChanged)
      throw lockedError(
        path,
        `${ownerName} in another container or on another machine: its files are changing`,
      )
  }

  /**
   * Watches a commit log that was written after this store was closed. A RocketMQ broker with
   * another store directory may be using it.
   */
  async #watchLog(): Promise<void> {
    const world = this.#world
    const dirs = this.#logs.filter(({ isApart }) => isApart).map(({ dir }) => dir)
    if (dirs.length === 0) return
    for (const dir of dirs) await this.#checkLogLock(dir)
    const before = world.activity(dirs)
    const isOld = Math.abs(before.ageMs) > RECENT_MS_MAX
    if (isOld || world.nowMs() - before.ageMs < this.#closedMs() + CLOSE_TOLERANCE_MS) return
    const [names, seconds] = [dirs.join(', '), LOG_WATCH_MS / 1000]
    this.#log.warn(
      { path: names, waitMs: LOG_WATCH_MS },
      `the commit log was recently written, but not by this store; watching its files for ${seconds} s to see whether it is in use`,
    )
    const hasChanged = await this.#watch(LOG_WATCH_MS, () => {
      return world.activity(dirs).text !== before.text
    })
    if (!hasChanged) return
    throw new LogLockedError(
      `the commit log folder ${names} is in use in another container or on another machine: its files are changing`,
    )
  }

  /** Checks the locks of the commit log, which show immediately whether another TernMQ process uses it. */
  async #checkLogLock(dir: string): Promise<void> {
    const world = this.#world
    for (const path of [`${dir}/${LOG_LOCK_DIR}/lock`, `${dir}.lock`, `${rootDirOf(dir)}/lock`]) {
      const owner = path === this.#path ? undefined : parseLockOwner(world.readSync(path) ?? '')
      const note = owner && readOwnerInfo(world, path, owner)
      if (!owner || !note) continue
      if ((await world.stateOf(owner, note, socketPathOf(path, owner))) === 'running')
        throw new LogLockedError(`${path} is locked by ${ownerText(world, path, owner)}`)
    }
  }

  /** When the store was last closed. Zero for a new store, so that any write to its commit log counts as foreign. */
  #closedMs(): number {
    const rootDir = rootDirOf(this.#path)
    const isNew = ['abort', 'checkpoint'].every((name) => {
      return this.#world.modifiedMs(`${rootDir}/${name}`) === undefined
    })
    // Without a lock file, the time of the close is unknown.
    return isNew ? 0 : (this.#world.modifiedMs(this.#path) ?? Number.POSITIVE_INFINITY)
  }

  /**
   * Polls for another broker's activity for up to `limitMs`. Returns false if there is none, or if the lock file
   * changes meanwhile; the next attempt then checks the new owner.
   */
  async #watch(limitMs: number, isActive: () => boolean): Promise<boolean> {
    const world = this.#world
    const endMs = world.monoMs() + limitMs
    while (world.monoMs() < endMs) {
      await world.pause(Math.min(POLL_MS, endMs - world.monoMs()))
      if ((world.readSync(this.#path) ?? '') !== this.#previousLockText) return false
      if (isActive()) return true
    }
    return false
  }
}

function ownerText(world: LockEnvironment, path: string, owner: LockOwner): string {
  return describeOwner(owner, readOwnerInfo(world, path, owner), { ...world.self, ...world.note })
}

function oldVersionOwnerText(path: string, owner: LockOwner): string {
  return `process ${owner.pid}${deleteHint(path, owner)}`
}

/** Error hint to delete the lock file: without `/proc`, a program that reuses the owner's pid looks like it. */
function deleteHint(path: string, { boot }: LockOwner): string {
  return boot === '' ? `; if that is another program, delete ${path}` : ''
}

function lockedError(path: string, ownerName: string): MqError {
  return new MqError('storeLocked', `${path} is locked by ${ownerName}`)
}
