import type { Charge } from '../../../base/heap-budget.ts'
import type { KeptTtl, MessageList, Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import { pushRun, type Runs, runsOf } from '../model/runs.ts'
import type { JournalWriter } from './journal-writer.ts'

/** More removals are written in this turn, which limits the time for sorting them. */
const LAZY_COUNT_MAX = 16_384

interface Edit {
  readonly queue: Queue
  added: Runs
  removed: number[]
}

/** Changes lists, and writes one change for each list and entry. Removed ids stay in their list until then. */
export class ListEdits {
  readonly #journal: JournalWriter
  readonly #backlog: Charge
  #edits = new Map<MessageList, Edit>()
  #removedCount = 0

  constructor(journal: JournalWriter, backlog: Charge) {
    this.#backlog = backlog
    this.#journal = journal
  }

  /** The lists that the open entry changes. */
  get open(): ReadonlyMap<MessageList, { readonly queue: Queue }> {
    return this.#edits
  }

  add(queue: Queue, list: MessageList, id: number, message: QueueMessage): void {
    list.push(id, message)
    pushRun(this.touch(queue, list, true).added, id, id + 1)
  }

  remove(queue: Queue, list: MessageList, id: number, bytes: number): void {
    list.bytes = Math.max(list.bytes - bytes, 0)
    this.touch(queue, list, ++this.#removedCount > LAZY_COUNT_MAX).removed.push(id)
  }

  /** Leaves the size of the list to the caller. */
  removeRuns(queue: Queue, list: MessageList, runs: Runs): void {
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
    this.touch(queue, list, true)
  }

  setReturns(queue: Queue, list: MessageList, id: number, count: number): void {
    list.setReturns(id, count)
    this.#journal.open(false).returns(queue, list, id, count)
  }

  /** See `QueueEngine.keepTtls`. */
  keepTtl(queue: Queue, list: MessageList, kept: KeptTtl): void {
    list.ttls = list.ttlsWith(kept)
    this.#journal.open().ttls(queue, list, list.ttls)
    this.charge(list)
  }

  /** Lets the open entry have the fields of a list. */
  touch(queue: Queue, list: MessageList, isUrgent: boolean): Edit {
    this.#journal.open(isUrgent)
    let edit = this.#edits.get(list)
    if (!edit) {
      edit = { queue, added: [], removed: [] }
      this.#edits.set(list, edit)
    }
    return edit
  }

  /** After this, a list has no removed id. */
  completeRemovals(list: MessageList): void {
    if (this.#edits.get(list)?.removed.length) this.write(list)
  }

  /** Writes the change of a list now, and completes its removals. */
  write(list: MessageList): void {
    const edit = this.#edits.get(list)
    if (!edit || edit.queue.isDeleted) return
    const removed = runsOf(edit.removed)
    list.remove(removed)
    if (list.count === 0) {
      // the sizes of lost messages are unknown
      list.bytes = 0
      list.mayExpire = false
    }
    this.#journal.open(false).list(edit.queue, list, edit.added, removed)
    edit.added = []
    edit.removed = []
    this.charge(list)
  }

  /** Counts the memory of a list. */
  charge(list: MessageList, bytes: number = list.memoryBytes): void {
    this.#backlog.count(bytes - list.chargedBytes)
    list.chargedBytes = bytes
  }

  /** Called at the end of an entry. */
  writeAll(): void {
    for (const list of this.#edits.keys()) this.write(list)
    this.#edits = new Map()
    this.#removedCount = 0
  }
}
