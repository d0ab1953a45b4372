import { DATA_VERSION_ZERO, type DataVersion, nextDataVersion } from '../../../protocol/model/data-version.ts'
import type { DeletionMarks } from '../../tables/metadata/deletion-marks.ts'

/** Number of pending timer messages of one topic. */
export interface TimerCount {
  readonly topic: string
  readonly count: number
  /** Time of the last change, in ms since 1970. */
  readonly changedMs: number
}

/** How a timer message changes its topic's pending count: by 1, or by -1 for a recall. */
export interface TimerCountChange {
  readonly topic: string
  readonly weight: number
  readonly physicalOffset: number
}

interface KeptCount extends TimerCount {
  /** No timer record in this count is after this log offset. A later topic deletion therefore voids the whole count. */
  readonly lastAt: number
}

/**
 * Counts pending timer messages by destination topic (RocketMQ's TimerMetrics). A recalled message
 * is subtracted as soon as its recall has been read, and all messages as soon as their topic is deleted.
 * Has no clock: the time is passed to each call.
 */
export class TimerCounts {
  readonly #counts = new Map<string, KeptCount>()
  readonly #marks: DeletionMarks
  #version: DataVersion = DATA_VERSION_ZERO

  constructor(marks: DeletionMarks) {
    this.#marks = marks
  }

  /** A version that changes whenever a count changes. */
  get version(): DataVersion {
    return this.#version
  }

  /**
   * All counts, for a snapshot. Recalls of messages that do not exist make a count negative until
   * no timer is pending.
   */
  get all(): TimerCount[] {
    return [...this.#counts.values()]
      .filter(({ topic }) => this.#current(topic))
      .map(({ topic, count, changedMs }) => ({ topic, count, changedMs }))
  }

  of(topic: string): number {
    return Math.max(this.#current(topic)?.count ?? 0, 0)
  }

  /** Topics with pending messages. */
  get waiting(): TimerCount[] {
    return this.all.filter(({ count }) => count > 0)
  }

  get total(): number {
    return this.waiting.reduce((sum, { count }) => sum + count, 0)
  }

  /**
   * Sets the counts of a snapshot.
   * @param lastAt returns the log offset of the last timer that the snapshot includes
   */
  restore(counts: readonly TimerCount[], lastAt: () => number): void {
    for (const count of counts) {
      const wasDeleted = this.#marks.ofDestination(count.topic) > 0
      this.#counts.set(count.topic, { ...count, lastAt: wasDeleted ? lastAt() : 0 })
    }
  }

  /** Called when a timer was added to the index. */
  add(timer: TimerCountChange, nowMs: number): void {
    this.#change(timer, timer.weight, nowMs)
  }

  /** Called when a timer was removed from the index. */
  remove(timer: TimerCountChange, nowMs: number): void {
    this.#change(timer, -timer.weight, nowMs)
  }

  /** Called when no timer is pending. */
  clear(nowMs: number): void {
    if (this.#counts.size === 0) return
    this.#counts.clear()
    this.#version = nextDataVersion(this.#version, nowMs)
  }

  /** Returns a topic's count, and discards one that dates from before the topic's deletion. */
  #current(topic: string): KeptCount | undefined {
    const kept = this.#counts.get(topic)
    if (!kept || kept.lastAt >= this.#marks.ofDestination(topic)) return kept
    this.#counts.delete(topic)
    return undefined
  }

  #change({ topic, physicalOffset }: TimerCountChange, change: number, nowMs: number): void {
    const kept = this.#current(topic)
    if (physicalOffset < this.#marks.ofDestination(topic)) return
    const count = (kept?.count ?? 0) + change
    const lastAt = Math.max(kept?.lastAt ?? 0, physicalOffset)
    if (count !== 0) this.#counts.set(topic, { topic, count, changedMs: nowMs, lastAt })
    else this.#counts.delete(topic)
    this.#version = nextDataVersion(this.#version, nowMs)
  }
}
