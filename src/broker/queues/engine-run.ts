import { type BootHost, bootMarkOf, isCurrentBoot } from '../../base/boot-mark.ts'
import { ConnectionCharge, type HeapBudget } from '../../base/heap-budget.ts'
import type { Logger } from '../../base/host.ts'
import { QUEUE_RULES } from '../../base/release.ts'
import { Scope } from '../../base/scope.ts'
import { forEachInSteps, type Steps } from '../../base/steps.ts'
import { isReadable } from '../../protocol/model/permission.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { Takeover } from '../tables/lifecycle/broker-feature.ts'
import { Dispatchers } from './delivery/dispatchers.ts'
import { CheckpointWriter, growthBytesOf } from './journal/checkpoint-writer.ts'
import type { JournalReplay } from './journal/journal-replay.ts'
import { type JournalParts, JournalWriter } from './journal/journal-writer.ts'
import { ListEdits } from './journal/list-edits.ts'
import type { Queue, QueueShape } from './model/queue.ts'
import type { QueueTotals } from './model/queue-counts.ts'
import type { JournaledState, QueueListener, QueueOwner } from './model/queue-owner.ts'
import type { QueueState } from './model/queue-state.ts'
import { Publisher } from './publisher.ts'

/** The name prefix of a queue that is recreated because its definition was lost. */
export const RECOVERED_PREFIX = 'recovered.'

export interface EngineParts extends JournalParts {
  readonly settings: BrokerSettings
  readonly host: BootHost
  readonly memory: HeapBudget
  readonly log: Logger
}

interface EngineRunParts extends EngineParts, QueueOwner {
  readonly totals: QueueTotals
  readonly definitions: ReadonlyMap<number, JournaledState>
  readonly listeners: Iterable<QueueListener>
  nowMs(): number
  /** Called when a journal write has failed permanently, so that the queue state in memory is invalid. */
  failed(): void
}

/** One period in which the queue engine serves, from a takeover to a stop or a failed write. It makes all changes. */
export class EngineRun {
  readonly scope: Scope
  readonly journal: JournalWriter
  readonly dispatchers: Dispatchers
  readonly publisher: Publisher
  readonly #parts: EngineRunParts
  readonly #state: QueueState
  readonly #edits: ListEdits
  readonly #checkpointWriter: CheckpointWriter
  readonly #backlog: ConnectionCharge

  constructor(given: EngineRunParts, { bases, lostAt, state }: JournalReplay, takeover: Takeover) {
    const { failed, host, settings, store } = given
    this.scope = new Scope(given.clock)
    const parts = { ...given, state, scope: this.scope }
    const { base = 0, spareBase = 0, leftBytes = growthBytesOf(store) } = bases ?? {}
    const next = { base, spareBase, leftBytes: lostAt < 0 ? leftBytes : 0 }
    const journal = new JournalWriter(parts, state, next, {
      sealing: () => this.#sealing(),
      sealed: () => {
        for (const listener of given.listeners) listener.sealed?.()
      },
      failed,
    })
    this.#backlog = new ConnectionCharge(given.memory, 'backlog')
    const edits = new ListEdits(journal, this.#backlog)
    this.#parts = parts
    this.#state = state
    this.#edits = edits
    this.journal = journal
    this.#checkpointWriter = new CheckpointWriter({ ...parts, journal })
    this.dispatchers = new Dispatchers({
      ...parts,
      journal,
      edits,
      deadLetter: (queue, message, death) => this.publisher.deadLetter(queue, message, death),
      areReadsBlocked: () => store.copyRule?.holdsReads === true || !isReadable(settings.brokerPermission),
      delete: (queue) => this.delete(queue),
    })
    this.publisher = new Publisher({
      ...parts,
      journal,
      edits,
      dispatchers: this.dispatchers,
      backlog: this.#backlog,
    })
    if (this.#mayLackDeliveryMarks(takeover) || lostAt >= 0) state.doubtedEnd = state.coveredEnd
    state.lossEpoch = takeover.lossEpoch
    const isLazy = store.settings.flushDiskType === 'ASYNC_FLUSH' && !settings.isRaftMember
    state.bootMark = isLazy ? bootMarkOf(host) : ''
    journal.open().facts(state)
  }

  /**
   * Deletes temporary queues of the last run, names queues with a lost definition, and counts the memory of the rest.
   */
  *startupCleanup(keepsTransient: boolean): Steps {
    const state = this.#state
    yield* forEachInSteps(state.temporary, (queue) => {
      if (!keepsTransient || queue.shape.lifetime === 'connection') this.delete(queue)
    })
    yield* forEachInSteps(state.nameless, (queue) => {
      if (queue.lists().some(({ count }) => count > 0)) this.#renameLostQueue(queue)
      else this.delete(queue)
    })
    yield* forEachInSteps(state.all(), (queue) => {
      for (const list of queue.lists()) this.#edits.accountMemory(list)
    })
  }

  /**
   * Journals the machine's boot id before any delivery, or a power loss could leave a journal that looks cleanly
   * stopped.
   */
  syncBootMark(): Promise<unknown> | undefined {
    const { journal } = this
    if (this.#state.bootMark === '') return undefined
    const synced = new Promise((resolve) => journal.whenStored(resolve, journal.demand(1, true)))
    journal.seal()
    // Do not wait on a completely full disk, because admins must still reach the queues.
    return journal.obstacle ? undefined : synced
  }

  create(name: string, shape: QueueShape, id = this.#state.nextQueueId): Queue {
    const queue = this.#state.define(id, name, this.#state.internShape(shape))
    this.journal.open().queue(queue)
    this.dispatchers.touch(queue)
    for (const listener of this.#parts.listeners) listener.created?.(queue)
    return queue
  }

  delete(queue: Queue): void {
    if (queue.isDeleted) return
    this.#state.delete(queue)
    for (const list of queue.lists()) this.#edits.accountMemory(list, 0)
    this.journal.open().deletion(queue)
    for (const listener of this.#parts.listeners) listener.deleted?.(queue)
    this.dispatchers.deleted(queue)
  }

  /** Makes a namespace's existing messages keep their queues' current TTL when the queue rules change. */
  keepTtls(space: string): void {
    const { rulesOf, store } = this.#parts
    const end = this.journal.messages.queue.nextOffset
    for (const queue of this.#state.queuesOf(space))
      for (const list of queue.lists()) {
        if (list.count === 0 || list.ttls?.at(-1)?.end === end) continue
        store.features.use(QUEUE_RULES)
        this.#edits.keepTtl(queue, list, { end, ttlMs: rulesOf(queue).ttlMs })
      }
  }

  /** Removes one message directly. The queue must have it, and have no consumers, priorities, limits or expiry. */
  remove(queue: Queue, id: number, bodyBytes: number): void {
    if (!queue.isDeleted) this.#edits.remove(queue, queue.listAt(0), id, bodyBytes)
  }

  /** Ends the run. Writes the last acks and the exact delivery marks, unless the journal has failed. */
  end(): void {
    this.scope.close()
    this.dispatchers.stop()
    if (this.#state.bootMark !== '') {
      this.#state.bootMark = ''
      this.journal.open().facts(this.#state)
    }
    this.journal.seal()
    this.journal.end()
    this.#backlog.close()
  }

  /** Whether a log loss or reboot, now or before an earlier takeover, may have lost which messages were delivered. */
  #mayLackDeliveryMarks({ isUnsynced, lossEpoch, mayHaveLost }: Takeover): boolean {
    const state = this.#state
    if (mayHaveLost || lossEpoch > state.lossEpoch) return true
    return (isUnsynced || state.bootMark !== '') && !isCurrentBoot(this.#parts.host, state.bootMark)
  }

  #renameLostQueue(queue: Queue): void {
    let name = `${RECOVERED_PREFIX}${queue.id}`
    while (this.#state.find(queue.shape.space, name)) name += '_'
    this.create(name, queue.shape, queue.id)
    this.#parts.log.error({ queue: name }, 'the definition of a queue is lost; a new queue has its messages')
  }

  #sealing(): () => void {
    for (const listener of this.#parts.listeners) listener.sealing?.()
    const onReadable = this.dispatchers.sealing()
    this.#edits.writeAll()
    this.#checkpointWriter.beginIfDue()
    return onReadable
  }
}
