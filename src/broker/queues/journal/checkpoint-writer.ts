import type { Scope } from '../../../base/scope.ts'
import type { Steps } from '../../../base/steps.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { MessageList, Queue } from '../model/queue.ts'
import type { JournaledState } from '../model/queue-owner.ts'
import type { QueueState } from '../model/queue-state.ts'
import type { JournalChanges } from './changes.ts'
import type { JournalWriter } from './journal-writer.ts'

const RANGES_PER_CHANGE = 1024
const STEPS_PER_PART = 8192

/**
 * Journal growth between checkpoints of a small state, capped at a fraction of a log file. It bounds the startup time:
 * that is up to 4,096 records, which lie between the messages and need one read each.
 */
const GROWTH_BYTES = 512 * 1024
const GROWTH_LOG_FILE_RATIO = 1 / 8

/** The pause between two parts of a checkpoint: normally, and while the store refuses messages. */
const PAUSE_MS = { usual: 1, refusing: 1000 } as const

interface CheckpointWriterParts {
  readonly store: MessageStore
  readonly scope: Scope
  readonly state: QueueState
  readonly journal: JournalWriter
  readonly definitions: ReadonlyMap<number, JournaledState>
}

export function growthBytesOf(store: MessageStore): number {
  return Math.min(GROWTH_BYTES, Math.floor(store.settings.commitLogFileBytes * GROWTH_LOG_FILE_RATIO))
}

/**
 * Writes the whole queue state into the journal, so that older entries are not needed. Other changes continue
 * meanwhile: each item is written with the value that it has at that point of the journal.
 */
export class CheckpointWriter {
  readonly #parts: CheckpointWriterParts
  #isRunning = false

  constructor(parts: CheckpointWriterParts) {
    this.#parts = parts
  }

  beginIfDue(): void {
    if (!this.#isRunning && this.#parts.journal.bases.leftBytes === 0) void this.#run()
  }

  async #run(): Promise<void> {
    const { journal, scope, store } = this.#parts
    this.#isRunning = true
    const base = journal.offset
    const steps = this.#checkpointSteps(journal.open(false))
    let bytes = 0
    for (let isDone = false; !isDone; ) {
      do await scope.sleep(store.refusal ? PAUSE_MS.refusing : PAUSE_MS.usual)
      while (!scope.isClosed && (journal.obstacle || (store.refusal && !store.hasSpareSpace)))
      if (scope.isClosed) return
      // Give the checkpoint part its own entry, so that damage to it loses no other change.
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

  *#checkpointSteps(changes: JournalChanges): Steps {
    const { definitions, state } = this.#parts
    const { coveredEnd } = state
    changes.facts(state)
    for (const queue of state.all()) {
      // Skip queues whose definition is lost: they all have an empty name, and would replace each other on load.
      if (!state.nameless.has(queue)) changes.queue(queue)
      for (const list of queue.lists())
        if (list.count > 0) yield* listCheckpointSteps(changes, queue, list, coveredEnd)
      yield
    }
    for (const each of definitions.values()) {
      for (const text of each.checkpointItems()) {
        if (text !== undefined) changes.definition(each.kind, text)
        yield
      }
    }
  }
}

/** Writes one message list into a checkpoint. @param end ids from here on are left out: later entries have them */
function* listCheckpointSteps(changes: JournalChanges, queue: Queue, list: MessageList, end: number): Steps {
  for (let from = 0; from < end && !queue.isDeleted; yield) {
    const runs = list.rangesFrom(from, RANGES_PER_CHANGE)
    changes.list(queue, list, runs, [])
    from = runs.length < 2 * RANGES_PER_CHANGE ? end : (runs.at(-1) as number)
  }
  if (list.ttls && !queue.isDeleted) changes.ttls(queue, list, list.ttls)
  for (const [id, count] of list.returns ?? []) {
    if (queue.isDeleted) return
    changes.returns(queue, list, id, count)
    yield
  }
}
