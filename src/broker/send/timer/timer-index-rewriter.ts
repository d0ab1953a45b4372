import { messageOf } from '../../../base/errors.ts'
import { dueTimeShiftOf, type TimerEntry, TimerKind } from './index/timer-entry.ts'
import type { TimerCheckpoints } from './timer-checkpoints.ts'
import type { TimerDispatch } from './timer-dispatch.ts'
import { HEAP_SIZE_MAX, RETRY_INTERVAL_MS, type TimerState } from './timer-state.ts'

/** Maximum number of timers whose expiring records are stored again at once. */
const EXPIRING_MAX = HEAP_SIZE_MAX / 2

/** Interval at which an index rewrite checks whether the in-flight timers are done. */
const IDLE_POLL_MS = 5

/** Rewrites many entries of the timer index at once: after a wall clock jump, and before log files expire. */
export class TimerIndexRewriter {
  readonly #state: TimerState
  readonly #dispatch: TimerDispatch
  readonly #checkpoints: TimerCheckpoints
  readonly #onRewritten: () => void
  /** Sum of all backward jumps of the wall clock since startup. */
  #setBackMs = 0
  /** Whether the wall clock has jumped, and by how much the timers still have to be shifted. */
  #isClockSet = false
  #pendingShiftMs = 0
  /** Log offset before which records expire and must be stored again; 0 if there are none. */
  #expiringEnd = 0
  /** Whether already delivered timers remain in the index after all due ones were taken. */
  #hasOldCopies = false
  /** The function that rebuilds the index. Set while the index is damaged. */
  #rebuild: (() => void) | undefined

  constructor(
    state: TimerState,
    dispatch: TimerDispatch,
    checkpoints: TimerCheckpoints,
    onMoved: () => void,
  ) {
    this.#state = state
    this.#dispatch = dispatch
    this.#checkpoints = checkpoints
    this.#onRewritten = onMoved
  }

  /** Whether a rewrite is blocked until a full disk accepts the in-flight copies. The index stays readable. */
  get waitsForSpace(): boolean {
    return !this.#rebuild && this.#state.mustDrain() && !this.#dispatch.isIdle
  }

  /**
   * Called when the wall clock was set. Messages with a delay still wait for the same duration;
   * messages with a delivery time follow the new clock.
   */
  clockSet(byMs: number): void {
    if (this.#state.scope.isClosed || !this.#state.topicReader) return
    this.#isClockSet = true
    this.#setBackMs += Math.max(-byMs, 0)
    this.#pendingShiftMs += byMs
    this.#dispatch.delivery.clockSet(byMs)
    this.#state.rewriting ??= this.#rewriteWhenIdle()
  }

  /** Stores the waiting messages before this log offset again. */
  rollBefore(logOffset: number): void {
    this.#expiringEnd = logOffset
    this.#state.rewriting ??= this.#rewriteWhenIdle()
  }

  /** Calls `rebuild` when all taken timers have their copies in the log. */
  replaceIndex(rebuild: () => void): void {
    this.#rebuild = rebuild
    this.#state.rewriting ??= this.#rewriteWhenIdle()
  }

  /** Removes from the index the timers whose records were already stored again before a crash. */
  dropOldCopies(): void {
    this.#hasOldCopies = true
    this.#state.rewriting ??= this.#rewriteWhenIdle()
  }

  /** The due time with which a new timer enters the index, adjusted for clock jumps. */
  indexedMsOf(entry: TimerEntry): number {
    // Make a recall due earlier, because its message may have arrived before the clock was set back.
    const earlyMs = entry.kind === TimerKind.DELETE ? this.#setBackMs : 0
    return entry.dueMs - earlyMs - dueTimeShiftOf(entry, this.#pendingShiftMs)
  }

  /** Changes the index as soon as no other operation uses it. No operation begins meanwhile. */
  async #rewriteWhenIdle(): Promise<void> {
    let isDone = false
    // Yield first, so that an index save or merge that the caller is just starting is seen and awaited.
    await Promise.resolve()
    while (!isDone && !this.#state.scope.isClosed) {
      await this.#checkpoints.whenIdle()
      this.#state.settle()
      if (this.#dispatch.isIdle) isDone = await this.#tryRewrite()
      else if (this.#cancelRoll()) isDone = true
      else await this.#state.scope.sleep(IDLE_POLL_MS)
    }
    if (!isDone) return
    this.#state.rewriting = undefined
    this.#state.isChanged = true
    this.#onRewritten()
  }

  /** Gives up storing expiring timers again on a full disk, where waiting would stop indexing. Retried later. */
  #cancelRoll(): boolean {
    if (this.#isClockSet || this.#hasOldCopies || this.#rebuild || !this.#state.mustDrain()) return false
    this.#expiringEnd = 0
    return true
  }

  /** @returns whether nothing is left to change */
  async #tryRewrite(): Promise<boolean> {
    const { copies, index, log, scope } = this.#state
    try {
      this.#rebuild?.()
      this.#rebuild = undefined
      if (this.#isClockSet) await this.#shiftAfterClockJump()
      if (this.#expiringEnd > 0) await this.#rollExpiring()
      if (this.#hasOldCopies) {
        this.#hasOldCopies = false
        await copies.dropFrom(index, () => this.#state.endOfTurn())
      }
    } catch (error) {
      if (scope.isClosed) return false
      log.warn({ error: messageOf(error) }, 'could not write changed timers; retrying')
      await scope.sleep(RETRY_INTERVAL_MS)
    }
    return !this.#isClockSet && this.#expiringEnd === 0 && !this.#rebuild
  }

  async #shiftAfterClockJump(): Promise<void> {
    const byMs = this.#pendingShiftMs
    await this.#state.index.clockSet(byMs, () => this.#state.endOfTurn())
    this.#pendingShiftMs -= byMs
    this.#isClockSet = this.#pendingShiftMs !== 0
  }

  /** Makes the timers in expiring log files due now, so that they are stored again. */
  async #rollExpiring(): Promise<void> {
    const { clock, index, log } = this.#state
    const before = this.#expiringEnd
    // Clear the request first. After an error, the next retention check makes it again.
    this.#expiringEnd = 0
    const isExpiring = ({ physicalOffset }: TimerEntry): boolean => physicalOffset < before
    const entries = await index.takeWhere(isExpiring, EXPIRING_MAX, () => this.#state.endOfTurn())
    const dueMs = Math.max(clock.nowMs(), index.position.dueMs + 1)
    for (const entry of entries)
      index.add(entry.dueMs <= dueMs ? entry : { ...entry, dueMs, kind: TimerKind.ROLL })
    log.info({ count: entries.length, before }, 'storing timer messages again: their log files expire')
  }
}
