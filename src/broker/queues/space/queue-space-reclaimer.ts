import { waitUntil } from '../../../base/wait-until.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Urgency } from '../../../store/retention/retention-rules.ts'
import type { RecordOwner } from '../../retention/record-owner.ts'
import type { CheckpointOffsets } from '../journal/entry-head.ts'
import { JOURNAL_QUEUE_ID, MESSAGES_QUEUE_ID, QUEUES_FORMAT_FEATURE } from '../journal/queue-topic.ts'
import { withOwnBody } from '../journal/shared-bodies.ts'
import type { QueueState } from '../model/queue-state.ts'
import { QueueLiveSnapshot } from './queue-live-snapshot.ts'

/** The share of time that may be spent on finding live records, by disk urgency. */
const SNAPSHOT_TIME_RATIO = { none: 1 / 50, filling: 1 / 10, full: 1 / 4, asked: 1 } as const

/** How long a search for freeable records waits for the log to commit the changes that a new snapshot relies on. */
const COMMIT_MS_MAX = 1000

const STEPS_PER_SLICE = 4096

/** The members of `QueueEngine` that are used here. */
interface Engine {
  readonly state: QueueState
  readonly epoch: number
  readonly exactBases: CheckpointOffsets | undefined
  hasApplied(offset: number): boolean
  whenStored(callback: () => void): void
}

/**
 * Tells the store, in any role, which queue engine records it can free
 * (src/store/retention/README.md#records-that-die-singly).
 */
export class QueueSpaceReclaimer implements RecordOwner {
  readonly topic = QUEUES_TOPIC
  readonly #store: MessageStore
  readonly #engine: () => Engine
  /** The newest snapshot of live records, and the last durable one, which is used until the newest is durable. */
  #pending: QueueLiveSnapshot | undefined
  #durable: QueueLiveSnapshot | undefined
  #lastSnapshotTiming = { beganMs: 0, tookMs: 0 }

  constructor(store: MessageStore, engine: () => Engine) {
    this.#store = store
    this.#engine = engine
  }

  get isUsed(): boolean {
    return this.#store.features.state.used.includes(QUEUES_FORMAT_FEATURE.name)
  }

  get census(): QueueLiveSnapshot | undefined {
    return this.#isValid(this.#durable) ? this.#durable : undefined
  }

  completed(record: RecordScan): RecordScan | undefined {
    return record.queueId === MESSAGES_QUEUE_ID ? withOwnBody(this.#store, record) : record
  }

  async findDead(urgency: Urgency): Promise<boolean> {
    if (!this.isUsed) return true
    const { clock } = this.#store
    await this.#promotePending(urgency)
    const bases = this.#engine().exactBases
    if (!bases || this.#isValid(this.#pending)) return false
    if (this.census?.bases === bases) return true
    if (
      clock.monoMs() <
      this.#lastSnapshotTiming.beganMs + this.#lastSnapshotTiming.tookMs / SNAPSHOT_TIME_RATIO[urgency]
    )
      return false
    const census = await this.#takeSnapshot(bases)
    this.#pending = census
    await waitUntil(clock, () => !this.#isValid(census) || this.#isCommitted(census, urgency), COMMIT_MS_MAX)
    await this.#promotePending(urgency)
    return this.census === census
  }

  async #takeSnapshot(bases: CheckpointOffsets): Promise<QueueLiveSnapshot> {
    const { clock, log, queues } = this.#store
    const { epoch, state } = this.#engine()
    const beganMs = clock.monoMs()
    const nextId = queues.existing(QUEUES_TOPIC, MESSAGES_QUEUE_ID)?.nextOffset ?? 0
    const census = new QueueLiveSnapshot(epoch, bases, Math.min(state.coveredEnd, nextId))
    await census.collect(state, new WorkSlices(clock, STEPS_PER_SLICE))
    this.#lastSnapshotTiming = { beganMs, tookMs: clock.monoMs() - beganMs }
    census.journalEnd = this.#journalEnd
    // Ignore the outcome: a late entry is still in the log, and a failed write invalidates the snapshot.
    this.#engine().whenStored(() => {
      census.logEnd = log.end
    })
    return census
  }

  async #promotePending(urgency: Urgency): Promise<void> {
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

  #isValid(census: QueueLiveSnapshot | undefined): boolean {
    const { epoch, exactBases } = this.#engine()
    return census?.epoch === epoch && exactBases !== undefined
  }

  /** Whether the log is committed up to a snapshot. A master waits for its slaves, as one may take over. */
  #isCommitted({ journalEnd, logEnd }: QueueLiveSnapshot, urgency: Urgency): boolean {
    // Use the lower journal end, because the log may have been truncated since the snapshot.
    if (!this.#engine().hasApplied(Math.min(journalEnd, this.#journalEnd))) return false
    const { confirmedEnd, copyRule } = this.#store
    const hasSlaves = copyRule?.replicaEnds !== undefined && !copyRule.isRevocable
    const copiedEnd = hasSlaves
      ? copyRule.sortableEnd?.(urgency === 'filling' || urgency === 'full')
      : undefined
    return logEnd <= Math.min(confirmedEnd, copiedEnd ?? confirmedEnd)
  }
}
