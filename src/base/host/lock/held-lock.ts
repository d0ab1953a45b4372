import { errnoOf, MqError, messageOf } from '../../errors.ts'
import type { DiskLock, LogFolder, Logger, Timer } from '../../host.ts'
import type { LockEnvironment } from './lock-environment.ts'
import { describeOwner, heartbeatTextOf, lockTextOf, parseLockOwner } from './lock-owner.ts'
import {
  heartbeatPathOf,
  isInLog,
  ownerDirOf,
  ownerPrefixOf,
  readOwnerInfo,
  socketPathOf,
  timerWheelOf,
} from './owner-files.ts'

/** Interval of the owner's heartbeat. */
const HEARTBEAT_MS = 1000

/**
 * Every so many heartbeats the owner checks whether a RocketMQ broker with another store directory
 * uses the commit log.
 */
const LOG_CHECK_HEARTBEATS = 5

/**
 * How long a check of the lock remains valid. Other processes take the lock after `WATCH_MS`
 * without a heartbeat at the earliest, so an operation that begins within this time is complete
 * before that.
 */
const CHECK_VALID_MS = 3000

/** Error text after the store lock is lost. Clients see it too, so only the log names the new owner. */
const LOCK_LOST_TEXT = 'another process has taken the store; this broker accepts no more messages'

/**
 * Maximum time that a RocketMQ broker needs between opening a store and locking it. If it has not
 * taken the lock by then, its start has failed.
 */
const ROCKETMQ_START_MS = 60_000

export interface LockRequest {
  readonly path: string
  readonly log: Logger
  /** Commit log folders that other processes may use without this lock. */
  readonly logs?: readonly LogFolder[] | undefined
  /** Called when the lock is released. */
  readonly onReleased: () => void
}

/**
 * A lock held by this process. It consists of the lock file, which names the owner; a socket, which the kernel closes
 * when the process ends; and a heartbeat file that is rewritten every second. After a long pause (stopped process,
 * suspended machine) others may have considered this process dead: `check` verifies the lock, and throws from the first
 * loss on.
 */
export class HeldLock implements DiskLock {
  onLost: ((reason: string) => void) | undefined
  readonly #env: LockEnvironment
  readonly #path: string
  readonly #dir: string
  readonly #heartbeatPath: string
  readonly #text: string
  readonly #log: Logger
  readonly #logs: readonly LogFolder[]
  readonly #onReleased: () => void
  #stopListening: (() => void) | undefined
  #stopWatchCallbacks: ((() => void) | undefined)[] = []
  #hasCreatedDir = false
  #timer: Timer | undefined
  #heartbeatCount = 0
  #isHeld = true
  #isHeartbeatFailing = false
  #isLost = false
  #isRefusingWrites = false
  #verifiedMonoMs = 0
  #verifiedMs = 0

  private constructor(world: LockEnvironment, { path, log, logs = [], onReleased }: LockRequest) {
    this.#env = world
    this.#path = path
    this.#log = log
    this.#logs = logs
    this.#onReleased = onReleased
    this.#dir = ownerDirOf(path)
    this.#heartbeatPath = heartbeatPathOf(path, world.self)
    this.#text = lockTextOf(world.self)
  }

  /**
   * Takes the lock if its file still contains `before`, whose owner has ended.
   * @returns undefined if another process was faster
   */
  static tryAcquire(
    world: LockEnvironment,
    request: LockRequest,
    before: string | undefined,
  ): HeldLock | undefined {
    const lock = new HeldLock(world, request)
    lock.#createOwnerFiles()
    let isTaken = false
    try {
      isTaken = world.swapSync(request.path, before, lock.#text)
    } finally {
      if (!isTaken) lock.#removeOwnerFiles()
    }
    if (!isTaken) return undefined
    lock.#scheduleHeartbeat()
    lock.#watch()
    return lock
  }

  /** Removes files of previous owners. Call it only when none of them can still be running. */
  removeStaleFiles(): void {
    const prefix = `${this.#dir}/${ownerPrefixOf(this.#path)}`
    for (const name of this.#env.listSync(this.#dir)) {
      const path = `${this.#dir}/${name}`
      if (path.startsWith(prefix) && !path.startsWith(this.#heartbeatPath)) this.#env.removeSync(path)
    }
  }

  /** Restores the previous lock file, because its owner turned out to be running. */
  restore(before: string): void {
    this.#stopHolding()
    this.#env.swapSync(this.#path, this.#text, before)
  }

  release(): void {
    if (!this.#isHeld) return
    // Clear the lock before deleting the heartbeat file: while the lock names this process, any change of that file
    // looks like a heartbeat.
    if (!this.#isLost) this.#clear()
    this.#stopHolding()
    this.#onReleased()
  }

  check(isDone = false): void {
    if (this.#isLost || this.#isRefusingWrites) throw new MqError('notWritable', LOCK_LOST_TEXT)
    // Read only one clock, as that is most of the cost. Before a write, use the wall clock, because the monotonic clock
    // stops during a suspension. After a write, use the monotonic clock, because the wall clock may be set back.
    const ageMs = isDone ? this.#env.monoMs() - this.#verifiedMonoMs : this.#env.nowMs() - this.#verifiedMs
    if (ageMs >= CHECK_VALID_MS && this.#isHeld) this.#verify()
  }

  #createOwnerFiles(): void {
    const world = this.#env
    this.#hasCreatedDir = world.makeDirSync(this.#dir)
    this.#stopListening = world.listen(socketPathOf(this.#path, world.self))
    world.writeSync(this.#heartbeatPath, this.#nextHeartbeatText())
    this.#markVerified(world.monoMs(), world.nowMs())
  }

  #removeOwnerFiles(): void {
    for (const stopWatching of this.#stopWatchCallbacks.splice(0)) stopWatching?.()
    this.#stopListening?.()
    this.#stopListening = undefined
    this.#env.removeSync(this.#heartbeatPath)
    if (this.#hasCreatedDir || isInLog(this.#path)) this.#env.removeDirSync(this.#dir)
  }

  #clear(): void {
    if (isInLog(this.#path)) this.#env.clearSync(this.#path, this.#text)
    else this.#env.swapSync(this.#path, this.#text, '')
  }

  #stopHolding(): void {
    this.#isHeld = false
    this.#timer?.cancel()
    this.#removeOwnerFiles()
  }

  #nextHeartbeatText(): string {
    return heartbeatTextOf(
      { ...this.#env.note, hasSocket: this.#stopListening !== undefined },
      ++this.#heartbeatCount,
    )
  }

  #scheduleHeartbeat(): void {
    this.#timer = this.#env.after(HEARTBEAT_MS, () => void this.#heartbeat())
  }

  /**
   * Writes the heartbeat first, then reads the lock. A process that takes the lock does it in the
   * opposite order, so at least one of the two notices the other.
   */
  async #heartbeat(): Promise<void> {
    const [monoMs, nowMs] = [this.#env.monoMs(), this.#env.nowMs()]
    try {
      await this.#writeHeartbeat()
      const text = await this.#env.read(this.#path)
      if (!this.#isHeld) return
      this.#checkOwner(text)
      if (this.#heartbeatCount % LOG_CHECK_HEARTBEATS === 0) await this.#checkLogUsers()
      this.#markVerified(monoMs, nowMs)
      this.#isHeartbeatFailing = false
    } catch (error) {
      this.#heartbeatFailed(error)
    }
    if (this.#isHeld && !this.#isLost) this.#scheduleHeartbeat()
  }

  async #writeHeartbeat(): Promise<void> {
    const text = this.#nextHeartbeatText()
    try {
      await this.#env.rewrite(this.#heartbeatPath, text)
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT' || !this.#isHeld) throw error
      // The heartbeat file was deleted, so create it again.
      this.#env.writeSync(this.#heartbeatPath, text)
    }
  }

  /** Writes a heartbeat and reads the lock synchronously. Used before a write that follows a long pause. */
  #verify(): void {
    const [monoMs, nowMs] = [this.#env.monoMs(), this.#env.nowMs()]
    let isNoteWritten = false
    try {
      this.#env.writeSync(this.#heartbeatPath, this.#nextHeartbeatText())
      isNoteWritten = true
    } catch (error) {
      // The disk may be full. This process may still own the lock, and the next call checks again.
      this.#heartbeatFailed(error)
    }
    this.#checkOwner(this.#readLock())
    if (this.#isLost) throw new MqError('notWritable', LOCK_LOST_TEXT)
    if (isNoteWritten) this.#markVerified(monoMs, nowMs)
  }

  /** Watches for file changes by processes that ignore the socket and the heartbeat file, such as RocketMQ. */
  #watch(): void {
    const timerWheel = timerWheelOf(this.#path)
    const wheelMs = this.#env.modifiedMs(timerWheel)
    this.#stopWatchCallbacks = [
      this.#env.watch(this.#path, () => this.#lockFileChanged()),
      this.#env.watch(timerWheel, () => {
        if (this.#env.modifiedMs(timerWheel) !== wheelMs) this.#stopForRocketMq()
      }),
    ]
  }

  /**
   * Stops all writes, because a RocketMQ broker is reading the commit log and will later overwrite
   * everything it has not read. The lock is kept until that broker takes it, so that no other
   * TernMQ process opens the store in the meantime.
   */
  #stopForRocketMq(): void {
    if (!this.#isHeld || this.#isRefusingWrites) return
    this.#isRefusingWrites = true
    this.#log.error(
      { path: this.#path },
      'a RocketMQ broker is opening the store; messages are refused from now on',
    )
    this.#env.after(ROCKETMQ_START_MS, () => this.#markLost('a RocketMQ broker'))
  }

  /**
   * Checks whether a RocketMQ broker uses the commit log. RocketMQ looks for no locks in there,
   * because its own lock is in its store directory. The lock is kept, as the rest of the store is
   * not in use.
   */
  async #checkLogUsers(): Promise<void> {
    for (const { dir } of this.#logs) {
      const user = await this.#env.commitLogUser(dir)
      if (!this.#isHeld || this.#isLost || this.#isRefusingWrites) return
      if (user === undefined) continue
      this.#isRefusingWrites = true
      this.onLost?.(`the commit log folder ${dir} was taken by ${user}; this process stops writing`)
      // Report the loss only once: the RocketMQ broker may take the store lock as well.
      this.onLost = undefined
      return
    }
  }

  /**
   * Called when the lock file has changed. A missing or empty file is being replaced at this
   * moment; if not, the next heartbeat handles it.
   */
  #lockFileChanged(): void {
    if (!this.#isHeld) return
    try {
      const text = this.#env.readSync(this.#path)
      if (text) this.#checkOwner(text)
    } catch (error) {
      this.#heartbeatFailed(error)
    }
  }

  #readLock(): string | undefined {
    try {
      return this.#env.readSync(this.#path)
    } catch (error) {
      const why = `cannot verify that this process still owns the store: ${messageOf(error)}`
      throw new MqError('notWritable', why, { cause: error })
    }
  }

  #markVerified(monoMs: number, nowMs: number): void {
    this.#verifiedMonoMs = monoMs
    this.#verifiedMs = nowMs
  }

  /** Logs once that other processes can no longer see that this one is running. */
  #heartbeatFailed(error: unknown): void {
    if (this.#isHeartbeatFailing || !this.#isHeld) return
    this.#isHeartbeatFailing = true
    const text =
      'could not renew the store lock; retrying (if this continues, another machine may take the store)'
    this.#log.warn({ error: messageOf(error), path: this.#heartbeatPath }, text)
  }

  #checkOwner(text: string | undefined): void {
    if (text === this.#text || this.#isLost) return
    // Someone deleted the lock file by hand (TernMQ never does), so try to create it again.
    if (text === undefined && this.#env.swapSync(this.#path, undefined, this.#text)) return
    this.#markLost(this.#describeNewOwner(text ?? this.#readLock() ?? ''))
  }

  #markLost(taker: string): void {
    if (!this.#isHeld || this.#isLost) return
    this.#isLost = true
    this.#timer?.cancel()
    this.#removeOwnerFiles()
    this.onLost?.(`${this.#path} was taken by ${taker}; this process stops writing`)
  }

  #describeNewOwner(text: string): string {
    const taker = parseLockOwner(text)
    if (!taker)
      return text.startsWith('lock') ? 'a RocketMQ broker' : 'another process, which has ended since'
    const { self, note } = this.#env
    return describeOwner(taker, readOwnerInfo(this.#env, this.#path, taker), { ...self, ...note })
  }
}
