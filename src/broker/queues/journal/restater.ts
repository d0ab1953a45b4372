import type { Scope } from '../../../base/scope.ts'
import type { Steps } from '../../../base/steps.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { MessageList, Queue } from '../model/queue.ts'
import type { Definitions } from '../model/queue-owner.ts'
import type { QueueState } from '../model/queue-state.ts'
import type { Changes } from './changes.ts'
import type { JournalWriter } from './journal-writer.ts'

const RUNS_PER_CHANGE = 1024
const STEPS_PER_PART = 8192

/**
 * The journal of a small state grows by this much, or by a share of a log file. That is up to 4,096 records. They lie
 * between the messages, so a start needs one read for each.
 */
const GROWTH_BYTES = 512 * 1024
const GROWTH_FILES = 1 / 8

/** The pause between two parts, and that while the store refuses messages. */
const PAUSE_MS = { usual: 1, refusing: 1000 } as const

interface Parts {
  readonly store: MessageStore
  readonly scope: Scope
  readonly state: QueueState
  readonly journal: JournalWriter
  readonly definitions: ReadonlyMap<number, Definitions>
}

export function growthBytesOf(store: MessageStore): number {
  return Math.min(GROWTH_BYTES, Math.floor(store.settings.commitLogFileBytes * GROWTH_FILES))
}

/**
 * Writes the whole state into the journal, so that older entries are not needed. Other changes continue meanwhile:
 * each item is restated as it is at its place in the journal.
 */
export class Restater {
  readonly #parts: Parts
  #isRunning = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  beginIfDue(): void {
    if (!this.#isRunning && this.#parts.journal.bases.leftBytes === 0) void this.#run()
  }

  async #run(): Promise<void> {
    const { journal, scope, store } = this.#parts
    this.#isRunning = true
    const base = journal.offset
    const steps = this.#restating(journal.open(false))
    let bytes = 0
    for (let isDone = false; !isDone; ) {
      do await scope.sleep(store.refusal ? PAUSE_MS.refusing : PAUSE_MS.usual)
      while (!scope.isClosed && (journal.obstacle || (store.refusal && !store.hasSpareSpace)))
      if (scope.isClosed) return
      // damage to a restated part then loses nothing else
      journal.seal()
      const changes = journal.open()
      for (
        let left = STEPS_PER_PART;
        left > 0 && !isDone && changes.bytes < (3 / 4) * journal.partBytes;
        left--
      )
        isDone = steps.next().done === true
      bytes += changes.bytes
      journal.seal()
    }
    journal.bases = { base, spareBase: journal.bases.base, leftBytes: Math.max(bytes, growthBytesOf(store)) }
    journal.open()
    this.#isRunning = false
  }

  *#restating(changes: Changes): Steps {
    const { definitions, state } = this.#parts
    const { coveredEnd } = state
    changes.facts(state)
    for (const queue of state.all()) {
      // equal empty names would replace each other
      if (!state.nameless.has(queue)) changes.queue(queue)
      for (const list of queue.lists())
        if (list.count > 0) yield* restatingList(changes, queue, list, coveredEnd)
      yield
    }
    for (const each of definitions.values()) {
      for (const text of each.restate()) {
        if (text !== undefined) changes.definition(each.kind, text)
        yield
      }
    }
  }
}

/** @param end entries since the beginning of the restatement have the ids from this one on */
function* restatingList(changes: Changes, queue: Queue, list: MessageList, end: number): Steps {
  for (let from = 0; from < end && !queue.isDeleted; yield) {
    const runs = list.runsFrom(from, RUNS_PER_CHANGE)
    changes.list(queue, list, runs, [])
    from = runs.length < 2 * RUNS_PER_CHANGE ? end : (runs.at(-1) as number)
  }
  if (list.ttls && !queue.isDeleted) changes.ttls(queue, list, list.ttls)
  for (const [id, count] of list.returns ?? []) {
    if (queue.isDeleted) return
    changes.returns(queue, list, id, count)
    yield
  }
}
