import { messageOf } from '../../../base/errors.ts'
import { SavedState } from '../../../base/saved-state.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { TIMER_BEGIN } from './index/timer-entry.ts'
import type { TimerDelivery } from './timer-delivery.ts'
import { SNAPSHOT_CODEC, type TimerSnapshot } from './timer-snapshot.ts'
import type { TimerState } from './timer-state.ts'

const SNAPSHOT_INTERVAL_MS = 5000

/**
 * Bytes of log after which a snapshot is written even without changes. Limits how much of the log a
 * start after a crash must read.
 */
const SNAPSHOT_BYTES = 16 * 1024 * 1024

/** Writes snapshots of the timers, merges the files of their index, and restores both at startup. */
export class TimerCheckpoints {
  readonly #state: TimerState
  readonly #delivery: TimerDelivery
  readonly #onSaved: () => void
  /** The log offset from which startup must search for delivered timers (`TimerSnapshot.logOffset`). */
  #logOffset = 0
  #saving: Promise<void> | undefined
  #merging: Promise<void> | undefined

  constructor(state: TimerState, delivery: TimerDelivery, onSaved: () => void) {
    this.#state = state
    this.#delivery = delivery
    this.#onSaved = onSaved
  }

  /**
   * Opens the index, and finds the timers that were delivered after its snapshot.
   * @param isDamaged whether to ignore the snapshot
   * @returns offset of the first message of the timer queue that the index lacks
   */
  restore(queue: ConsumeQueue, isDamaged: boolean): number {
    const { copies, dir, disk, index, store } = this.#state
    disk.mkdirSync(dir)
    const snapshot = isDamaged ? undefined : this.#usableSnapshot(queue)
    if (!snapshot) index.open([], TIMER_BEGIN)
    const from = snapshot?.logOffset ?? copies.readRocketmqPosition(queue.maxOffset)
    const firstCopyAt = queue.entrySync(queue.localStart)?.physicalOffset ?? store.confirmedEnd
    this.#logOffset = Math.max(from, firstCopyAt)
    if (queue.maxOffset > 0) copies.search(this.#logOffset)
    return snapshot?.indexed ?? queue.localStart
  }

  start(): void {
    this.#state.scope.every(SNAPSHOT_INTERVAL_MS, () => {
      const { topicReader, index, isChanged, store } = this.#state
      index.checkFiles()
      const isUsed = (topicReader?.next ?? 0) > 0
      const isOld = store.confirmedEnd - this.#logOffset > SNAPSHOT_BYTES
      if (isChanged || (isUsed && isOld)) this.saveNow()
    })
  }

  async whenIdle(): Promise<void> {
    await this.#saving
    await this.#merging
  }

  /** Writes the last snapshot, and closes the index. */
  async stop(): Promise<void> {
    await this.#state.rewriting
    await this.whenIdle()
    const { topicReader, index, isChanged, rewriting } = this.#state
    // Skip the snapshot while the index is being rewritten, as after a clock jump. The last one remains valid.
    if (topicReader && isChanged && !rewriting) await this.#save()
    index.close()
  }

  saveNow(): void {
    if (this.#saving || this.#state.rewriting) return
    this.#saving = this.#save().finally(() => {
      this.#saving = undefined
      this.#onSaved()
    })
  }

  /**
   * Reads the snapshot and opens its index.
   * @returns undefined if there is none that matches the log
   */
  #usableSnapshot(queue: ConsumeQueue): TimerSnapshot | undefined {
    const queueEnd = queue.maxOffset
    const { dir, disk, index, log, store } = this.#state
    let snapshot: TimerSnapshot | undefined
    try {
      snapshot = new SavedState(disk, `${dir}/snapshot`, SNAPSHOT_CODEC).read()
    } catch (error) {
      log.error({ error: messageOf(error) }, 'cannot read the timer snapshot')
    }
    if (!snapshot) return undefined
    const { counts, done, deleted, indexed, logOffset, runs } = snapshot
    const isAhead = indexed > queueEnd || logOffset > store.confirmedEnd
    if (!isAhead && index.open(runs, done)) {
      this.#delivery.restoreDeleted(deleted)
      this.#state.counts.restore(counts, () =>
        indexed > queue.localStart ? (queue.entrySync(indexed - 1)?.physicalOffset ?? 0) : 0,
      )
      return snapshot
    }
    log.warn({ indexed, queueEnd, logOffset, runs: runs.length }, 'the timer snapshot does not match the log')
    return undefined
  }

  /** Writes a snapshot. If that fails, the previous one remains valid. */
  async #save(): Promise<void> {
    const { copies, counts, dir, disk, flights, index, log, scope, store } = this.#state
    this.#state.isChanged = false
    const { confirmedEnd } = store
    this.#state.settle()
    const others = flights.entries()
    // Keep the old log offset until all timers delivered before startup are matched, so a restart finds them again.
    if (copies.count === 0 && !copies.hasUnmarked) this.#logOffset = confirmedEnd
    const state = {
      indexed: this.#state.topicReader?.next ?? 0,
      done: others[0] ?? index.position,
      logOffset: this.#logOffset,
      deleted: this.#delivery.deleted,
      counts: counts.all,
    }
    index.freeze(others)
    try {
      const runs = await index.save(state.done)
      await new SavedState(disk, `${dir}/snapshot`, SNAPSHOT_CODEC).replace({ ...state, runs })
      index.release(runs)
      if (!scope.isClosed && !this.#state.rewriting) this.#merge()
    } catch (error) {
      this.#state.isChanged = true
      log.warn({ error: messageOf(error) }, 'could not write the timer snapshot; retrying')
    }
  }

  #merge(): void {
    this.#merging ??= this.#mergeRuns().finally(() => {
      this.#merging = undefined
    })
  }

  async #mergeRuns(): Promise<void> {
    const { index, log, scope } = this.#state
    try {
      if (await index.merge(() => this.#state.endOfTurn())) this.#state.isChanged = true
    } catch (error) {
      // Ignore the error during shutdown. The next startup deletes the incomplete file.
      if (scope.isClosed) return
      log.warn({ error: messageOf(error) }, 'could not merge timer files; retrying')
    }
  }
}
