import { waitUntil } from '../../../base/wait-until.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Urgency } from '../../../store/retention/keeper.ts'
import type { RecordOwner } from '../../retention/record-owner.ts'
import type { Bases } from '../journal/entry-head.ts'
import { JOURNAL_QUEUE_ID, MESSAGES_QUEUE_ID, QUEUES } from '../journal/queue-topic.ts'
import { withOwnBody } from '../journal/shared-bodies.ts'
import type { QueueState } from '../model/queue-state.ts'
import { QueueCensus } from './queue-census.ts'

/** The share of the time for censuses. */
const CENSUS_PART = { none: 1 / 50, filling: 1 / 10, full: 1 / 4, asked: 1 } as const

/** How long a call waits for the commit of a new census. */
const COMMIT_MS_MAX = 1000

const STEPS_PER_SLICE = 4096

/** See `QueueEngine`. */
interface Engine {
  readonly state: QueueState
  readonly epoch: number
  readonly exactBases: Bases | undefined
  hasApplied(offset: number): boolean
  whenStored(callback: () => void): void
}

/** Tells the store which records of the engine it can free, in any role (docs/internals/store.md#records-that-die-singly). */
export class QueueSpace implements RecordOwner {
  readonly topic = QUEUES_TOPIC
  readonly #store: MessageStore
  readonly #engine: () => Engine
  /** The second stays valid while the first waits, for example on a disk without space for the journal. */
  #pending: QueueCensus | undefined
  #durable: QueueCensus | undefined
  #last = { beganMs: 0, tookMs: 0 }

  constructor(store: MessageStore, engine: () => Engine) {
    this.#store = store
    this.#engine = engine
  }

  get isUsed(): boolean {
    return this.#store.features.state.used.includes(QUEUES.name)
  }

  get census(): QueueCensus | undefined {
    return this.#isValid(this.#durable) ? this.#durable : undefined
  }

  completed(record: RecordScan): RecordScan | undefined {
    return record.queueId === MESSAGES_QUEUE_ID ? withOwnBody(this.#store, record) : record
  }

  async findDead(urgency: Urgency): Promise<boolean> {
    if (!this.isUsed) return true
    const { clock } = this.#store
    await this.#adopt(urgency)
    const bases = this.#engine().exactBases
    if (!bases || this.#isValid(this.#pending)) return false
    if (this.census?.bases === bases) return true
    if (clock.monoMs() < this.#last.beganMs + this.#last.tookMs / CENSUS_PART[urgency]) return false
    const census = await this.#take(bases)
    this.#pending = census
    await waitUntil(clock, () => !this.#isValid(census) || this.#isCommitted(census, urgency), COMMIT_MS_MAX)
    await this.#adopt(urgency)
    return this.census === census
  }

  async #take(bases: Bases): Promise<QueueCensus> {
    const { clock, log, queues } = this.#store
    const { epoch, state } = this.#engine()
    const beganMs = clock.monoMs()
    const nextId = queues.existing(QUEUES_TOPIC, MESSAGES_QUEUE_ID)?.nextOffset ?? 0
    const census = new QueueCensus(epoch, bases, Math.min(state.coveredEnd, nextId))
    await census.take(state, new WorkSlices(clock, STEPS_PER_SLICE))
    this.#last = { beganMs, tookMs: clock.monoMs() - beganMs }
    census.journalEnd = this.#journalEnd
    // a late entry is in the log too, and a failed write ends the epoch
    this.#engine().whenStored(() => {
      census.logEnd = log.end
    })
    return census
  }

  async #adopt(urgency: Urgency): Promise<void> {
    const census = this.#pending
    const { log } = this.#store
    if (!census || !this.#isValid(census) || !this.#isCommitted(census, urgency)) return
    if (log.durableEnd < census.logEnd) await log.datasync()
    if (log.durableEnd < census.logEnd) return
    this.#durable = census
    this.#pending = undefined
  }

  get #journalEnd(): number {
    return this.#store.queues.existing(QUEUES_TOPIC, JOURNAL_QUEUE_ID)?.nextOffset ?? 0
  }

  #isValid(census: QueueCensus | undefined): boolean {
    const { epoch, exactBases } = this.#engine()
    return census?.epoch === epoch && exactBases !== undefined
  }

  /** A master also waits for its slaves: after a takeover, it would have to return to the state of their log. */
  #isCommitted({ journalEnd, logEnd }: QueueCensus, urgency: Urgency): boolean {
    // the log may have been cut since
    if (!this.#engine().hasApplied(Math.min(journalEnd, this.#journalEnd))) return false
    const { confirmedEnd, copyRule } = this.#store
    const hasSlaves = copyRule?.replicaEnds !== undefined && !copyRule.isRevocable
    const copiedEnd = hasSlaves
      ? copyRule.sortableEnd?.(urgency === 'filling' || urgency === 'full')
      : undefined
    return logEnd <= Math.min(confirmedEnd, copiedEnd ?? confirmedEnd)
  }
}
