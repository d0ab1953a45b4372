import { messageOf } from '../../../base/errors.ts'
import { movesBy, type TimerEntry, TimerKind } from './index/timer-entry.ts'
import type { TimerCheckpoints } from './timer-checkpoints.ts'
import type { TimerDispatch } from './timer-dispatch.ts'
import { HEAP_SIZE_MAX, RETRY_INTERVAL_MS, type TimerState } from './timer-state.ts'

/** Maximum number of timers whose expiring records are stored again at once. */
const EXPIRING_MAX = HEAP_SIZE_MAX / 2

/** Milliseconds between two checks for pending copies. */
const REST_INTERVAL_MS = 5

/** Changes many entries of the index at once: after the wall clock was set, and before log files expire. */
export class TimerMoves {
  readonly #state: TimerState
  readonly #dispatch: TimerDispatch
  readonly #checkpoints: TimerCheckpoints
  readonly #onMoved: () => void
  /** Sum of all times by which the wall clock was set back since the start. */
  #setBackMs = 0
  /** Whether the wall clock was set, and the time by which the timers still have to be moved. */
  #isClockSet = false
  #unmovedMs = 0
  /** Log offset before which records expire and must be stored again; 0 if there are none. */
  #expiringEnd = 0
  /** Whether copies are left after all due timers were taken. */
  #hasOldCopies = false
  /** Set while the index is damaged. */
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
    this.#onMoved = onMoved
  }

  /** Whether a move cannot begin before a full disk has taken some copies. The index can be read meanwhile. */
  get waitsForSpace(): boolean {
    return !this.#rebuild && this.#state.mustDrain() && !this.#dispatch.isIdle
  }

  /**
   * Called when the wall clock was set. Messages with a delay still wait for the same duration;
   * messages with a delivery time follow the new clock.
   */
  clockSet(byMs: number): void {
    if (this.#state.scope.isClosed || !this.#state.feed) return
    this.#isClockSet = true
    this.#setBackMs += Math.max(-byMs, 0)
    this.#unmovedMs += byMs
    this.#dispatch.delivery.clockSet(byMs)
    this.#state.moving ??= this.#move()
  }

  /** Stores the waiting messages before this log offset again. */
  rollBefore(logOffset: number): void {
    this.#expiringEnd = logOffset
    this.#state.moving ??= this.#move()
  }

  /** Calls `rebuild` when all taken timers have their copies in the log. */
  replaceIndex(rebuild: () => void): void {
    this.#rebuild = rebuild
    this.#state.moving ??= this.#move()
  }

  /** See `TimerCopies.dropFrom`. */
  dropOldCopies(): void {
    this.#hasOldCopies = true
    this.#state.moving ??= this.#move()
  }

  /** The time under which a new timer enters the index. */
  indexedMsOf(entry: TimerEntry): number {
    // the message to delete may have arrived before the clock was set back
    const earlyMs = entry.kind === TimerKind.DELETE ? this.#setBackMs : 0
    return entry.dueMs - earlyMs - movesBy(entry, this.#unmovedMs)
  }

  /**
   * Changes the index as soon as no other operation uses it. No operation begins meanwhile.
   */
  async #move(): Promise<void> {
    let isDone = false
    // the caller may have noticed the change while it was about to save or to merge: let it finish
    // first
    await Promise.resolve()
    while (!isDone && !this.#state.scope.isClosed) {
      await this.#checkpoints.whenIdle()
      this.#state.settle()
      if (this.#dispatch.isIdle) isDone = await this.#tryMove()
      else if (this.#cancelRoll()) isDone = true
      else await this.#state.scope.sleep(REST_INTERVAL_MS)
    }
    if (!isDone) return
    this.#state.moving = undefined
    this.#state.isChanged = true
    this.#onMoved()
  }

  /** Refused copies wait for space, and a waiting move stops the feed. `retainFrom` asks for the roll again. */
  #cancelRoll(): boolean {
    if (this.#isClockSet || this.#hasOldCopies || this.#rebuild || !this.#state.mustDrain()) return false
    this.#expiringEnd = 0
    return true
  }

  /** @returns whether nothing is left to change */
  async #tryMove(): Promise<boolean> {
    const { copies, index, log, scope } = this.#state
    try {
      this.#rebuild?.()
      this.#rebuild = undefined
      if (this.#isClockSet) await this.#followClock()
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

  async #followClock(): Promise<void> {
    const byMs = this.#unmovedMs
    await this.#state.index.clockSet(byMs, () => this.#state.endOfTurn())
    this.#unmovedMs -= byMs
    this.#isClockSet = this.#unmovedMs !== 0
  }

  /** Makes expiring timers due now, to be stored again. */
  async #rollExpiring(): Promise<void> {
    const { clock, index, log } = this.#state
    const before = this.#expiringEnd
    // after an error, the next call of `retainFrom` asks for them again
    this.#expiringEnd = 0
    const isExpiring = ({ physicalOffset }: TimerEntry): boolean => physicalOffset < before
    const entries = await index.takeWhere(isExpiring, EXPIRING_MAX, () => this.#state.endOfTurn())
    const dueMs = Math.max(clock.nowMs(), index.position.dueMs + 1)
    for (const entry of entries)
      index.add(entry.dueMs <= dueMs ? entry : { ...entry, dueMs, kind: TimerKind.ROLL })
    log.info({ count: entries.length, before }, 'storing timer messages again: their log files expire')
  }
}
