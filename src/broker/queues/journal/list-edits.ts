import type { ConnectionCharge } from '../../../base/heap-budget.ts'
import { type IdRanges, pushRange, rangesOf } from '../model/id-ranges.ts'
import type { KeptTtl, MessageList, Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { JournalWriter } from './journal-writer.ts'

/** Beyond this many pending message removals, they are journaled in this turn, which bounds the time to sort them. */
const LAZY_COUNT_MAX = 16_384

interface Edit {
  readonly queue: Queue
  added: IdRanges
  removed: number[]
}

/** Changes message lists, and journals one change per list and entry. Removed ids stay listed until then. */
export class ListEdits {
  readonly #journal: JournalWriter
  readonly #backlog: ConnectionCharge
  #edits = new Map<MessageList, Edit>()
  #removedCount = 0

  constructor(journal: JournalWriter, backlog: ConnectionCharge) {
    this.#backlog = backlog
    this.#journal = journal
  }

  /** The message lists that the open journal entry changes. */
  get changedLists(): ReadonlyMap<MessageList, { readonly queue: Queue }> {
    return this.#edits
  }

  add(queue: Queue, list: MessageList, id: number, message: QueueMessage): void {
    list.push(id, message)
    const edit = this.markChanged(queue, list, true)
    // Most edits have one id, and the first `push` would reserve room for 17 numbers.
    if (edit.added.length === 0) edit.added = [id, id + 1]
    else pushRange(edit.added, id, id + 1)
  }

  remove(queue: Queue, list: MessageList, id: number, bytes: number): void {
    list.bytes = Math.max(list.bytes - bytes, 0)
    const edit = this.markChanged(queue, list, ++this.#removedCount > LAZY_COUNT_MAX)
    if (edit.removed.length === 0) edit.removed = [id]
    else edit.removed.push(id)
  }

  /** Removes id ranges from a list. The caller must update the list's byte count. */
  removeRanges(queue: Queue, list: MessageList, runs: IdRanges): void {
    if (runs.length === 0) return
    this.write(list)
    list.remove(runs)
    this.#journal.open().list(queue, list, [], runs)
  }

  /** Removes an id and all higher ones. */
  cut(queue: Queue, list: MessageList, id: number, bytes: number): void {
    this.write(list)
    list.cut(id)
    list.bytes = Math.max(list.bytes - bytes, 0)
    this.#journal.open().cut(queue, list, id)
    this.markChanged(queue, list, true)
  }

  setReturns(queue: Queue, list: MessageList, id: number, count: number): void {
    list.setReturns(id, count)
    this.#journal.open(false).returns(queue, list, id, count)
  }

  /** Records the TTL that a list's existing messages keep after the queue's TTL has changed. */
  keepTtl(queue: Queue, list: MessageList, kept: KeptTtl): void {
    list.ttls = list.ttlsWith(kept)
    this.#journal.open().ttls(queue, list, list.ttls)
    this.accountMemory(list)
  }

  /** Marks a list as changed, so that the open journal entry includes its fields. */
  markChanged(queue: Queue, list: MessageList, isUrgent: boolean): Edit {
    this.#journal.open(isUrgent)
    let edit = this.#edits.get(list)
    if (!edit) {
      edit = { queue, added: [], removed: [] }
      this.#edits.set(list, edit)
    }
    return edit
  }

  /** Applies the pending removals of a list, so that it no longer contains removed ids. */
  completeRemovals(list: MessageList): void {
    if (this.#edits.get(list)?.removed.length) this.write(list)
  }

  /** Journals the pending change of a list now, and applies its pending removals. */
  write(list: MessageList): void {
    const edit = this.#edits.get(list)
    if (!edit || edit.queue.isDeleted) return
    const removed = rangesOf(edit.removed)
    list.remove(removed)
    if (list.count === 0) {
      // Reset the byte count of an empty list. It can be off, because the sizes of lost messages are unknown.
      list.bytes = 0
      list.mayExpire = false
    }
    this.#journal.open(false).list(edit.queue, list, edit.added, removed)
    edit.added = []
    edit.removed = []
    this.accountMemory(list)
  }

  /** Updates a list's share of the memory budget. */
  accountMemory(list: MessageList, bytes: number = list.memoryBytes): void {
    this.#backlog.count(bytes - list.chargedBytes)
    list.chargedBytes = bytes
  }

  /** Journals all pending changes. Called when a journal entry is closed. */
  writeAll(): void {
    for (const list of this.#edits.keys()) this.write(list)
    this.#edits = new Map()
    this.#removedCount = 0
  }
}
