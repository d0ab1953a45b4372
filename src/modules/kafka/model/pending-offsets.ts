import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import { offsetKeyOf, type PendingOffset } from './transaction-state.ts'

/**
 * The uncommitted offsets of transactions, in memory. As in Kafka, the offset that was sent last wins, whichever
 * transaction ends last.
 */
export class PendingOffsets {
  /** The pending offsets by consumer group, then by queue. Each transaction state that has one adds an entry. */
  readonly #byGroup = new Map<string, Map<string, PendingOffset[]>>()
  readonly #cancelled = new WeakSet<PendingOffset>()
  readonly #onCancelled: () => void

  constructor(onCancelled: () => void) {
    this.#onCancelled = onCancelled
  }

  has(group: string, queue: TopicQueue): boolean {
    return this.#listOf(group, queue) !== undefined
  }

  hasGroup(group: string): boolean {
    return this.#byGroup.has(group)
  }

  add(offsets: readonly PendingOffset[]): void {
    for (const offset of offsets) {
      const lists = this.#byGroup.get(offset.group) ?? new Map<string, PendingOffset[]>()
      const key = offsetKeyOf(offset)
      this.#byGroup.set(offset.group, lists.set(key, [...(lists.get(key) ?? []), offset]))
    }
  }

  /** Undoes one `add` of these offsets. */
  remove(offsets: readonly PendingOffset[]): void {
    for (const offset of offsets) {
      const lists = this.#byGroup.get(offset.group)
      const key = offsetKeyOf(offset)
      const list = lists?.get(key)
      list?.splice(list.indexOf(offset), 1)
      if (list?.length === 0) lists?.delete(key)
      if (lists?.size === 0) this.#byGroup.delete(offset.group)
    }
  }

  /**
   * Cancels pending offsets when a group gets a newer offset in a queue, or its offset is deleted.
   * @param sentAt the `sentAt` of the newer offset, if a transaction committed it
   */
  cancel(group: string, queue: TopicQueue, sentAt = Number.POSITIVE_INFINITY): void {
    for (const offset of this.#listOf(group, queue) ?? []) if (offset.sentAt < sentAt) this.#cancel(offset)
  }

  cancelGroup(group: string): void {
    for (const list of this.#byGroup.get(group)?.values() ?? []) for (const each of list) this.#cancel(each)
  }

  /** Filters out cancelled offsets. Returns the same array if none is cancelled, as callers compare by identity. */
  validOf(offsets: readonly PendingOffset[]): readonly PendingOffset[] {
    const valid = offsets.filter((offset) => !this.#cancelled.has(offset))
    return valid.length < offsets.length ? valid : offsets
  }

  #cancel(offset: PendingOffset): void {
    if (this.#cancelled.has(offset)) return
    this.#cancelled.add(offset)
    this.#onCancelled()
  }

  #listOf(group: string, queue: TopicQueue): PendingOffset[] | undefined {
    return this.#byGroup.get(group)?.get(offsetKeyOf({ ...queue, group }))
  }
}
