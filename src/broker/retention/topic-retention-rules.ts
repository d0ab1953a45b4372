import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { Scope } from '../../base/scope.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { isWithheld } from '../../protocol/message/withheld-record.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type {
  CompactionRound,
  LocalRetentionLimit,
  RetentionRules,
  RetentionSnapshot,
  Urgency,
} from '../../store/retention/retention-rules.ts'
import { SEGMENTS, UNDECIDED_RUNS, usesSegments } from '../../store/segments/segment-files.ts'
import type { Producers } from '../topics/producers/producers.ts'
import { keepRulesOf } from './keep-rules.ts'
import { recordPolicyUse } from './lost-policies.ts'
import type { ObsoleteRecords } from './obsolete-records.ts'
import type { RecordOwner } from './record-owner.ts'
import type { StartOffsets } from './start-offsets.ts'
import type { TopicPolicies } from './topic-policies.ts'
import type { TopicSizes } from './topic-sizes.ts'

/** Interval and number of the checks whether the tables are synced. */
const POLL_MS = 20
const POLLS_MAX = 50

interface TopicRetentionRulesParts {
  readonly store: MessageStore
  readonly scope: Scope
  readonly log: Logger
  readonly role: { readonly isSlave: boolean }
  readonly metadata: { ensureSynced(): boolean; syncAll(): Promise<void> }
  readonly policies: TopicPolicies
  readonly starts: StartOffsets
  readonly owner: RecordOwner
  readonly producers: Producers
  readonly sizes: TopicSizes
  readonly obsolete: ObsoleteRecords
  readonly startMover: { moveNow(): Promise<void> }
  readonly compactor: { run: RetentionRules['compact'] }
  /** Moves carried records into segments, and reports the first log offset that they still need. */
  readonly migration: { run: RetentionRules['compact']; carriedFrom(): Promise<number> }
  readonly isTraced: RetentionRules['isTraced']
}

/** Tells the store which records the topics keep. It uses only the log and replicated tables, so it works in any role. */
export class TopicRetentionRules implements RetentionRules {
  readonly isTraced: RetentionRules['isTraced']
  readonly #parts: TopicRetentionRulesParts

  constructor(parts: TopicRetentionRulesParts) {
    this.#parts = parts
    this.isTraced = parts.isTraced
  }

  get canSort(): boolean {
    const { store } = this.#parts
    // A slave waits until its master has used segments: until then, an older replica can lower the feature level.
    return this.#parts.role.isSlave ? usesSegments(store) : store.features.allows(SEGMENTS)
  }

  get canSortUndecided(): boolean {
    const { role, store } = this.#parts
    return role.isSlave
      ? store.features.state.used.includes(UNDECIDED_RUNS.name)
      : store.features.allows(UNDECIDED_RUNS)
  }

  get hasRules(): boolean {
    const { owner, policies, obsolete, starts, store } = this.#parts
    if (store.isTiered || owner.isUsed || starts.table.all.size > 0 || obsolete.areWorthSorting) return true
    return policies.isUsed && [...policies.topics()].some((topic) => policies.of(topic).isProtected)
  }

  get needsSpareSpace(): boolean {
    return this.#parts.owner.isUsed
  }

  advanceStartOffsets(): Promise<void> {
    return this.#parts.startMover.moveNow()
  }

  async findDead(urgency: Urgency): Promise<boolean> {
    const { owner, producers, obsolete, store } = this.#parts
    // Enable segments with open transactions early: replicas wait for that, and their disks may fill sooner.
    const mayUse = store.copyRule && this.canSortUndecided && producers.isKnown()
    if (mayUse && producers.retainFrom() < Math.min(this.#recentFrom, store.log.files.startOf(store.log.end)))
      store.features.use(UNDECIDED_RUNS)
    await obsolete.findDead(urgency)
    return owner.findDead(urgency)
  }

  async compact(round: CompactionRound): Promise<boolean> {
    const { compactor, log, migration, policies, store } = this.#parts
    if (!policies.isUsed) return false
    await recordPolicyUse(store, this).catch((error) =>
      log.warn({ error: messageOf(error) }, 'could not write the manifest of the segments; retrying later'),
    )
    const hasMoved = await migration.run(round)
    return (await compactor.run(round)) || hasMoved
  }

  async liveBytes(): Promise<number> {
    return (await this.#parts.sizes.ofStore()).liveBytes
  }

  rules(): RetentionSnapshot {
    return keepRulesOf(this.#parts)
  }

  localLimits(): ReadonlyMap<string, LocalRetentionLimit> {
    const limits = new Map<string, LocalRetentionLimit>()
    for (const [topic, { localLimit }] of this.#parts.policies.table.all)
      if (localLimit) limits.set(topic, localLimit)
    return limits
  }

  /** Waits until the policies are durable. Start offsets need not be, because the policies restore them. */
  async whenSettled(): Promise<boolean> {
    const { metadata, scope, store } = this.#parts
    for (let polls = 0; !metadata.ensureSynced(); polls++) {
      if (polls === POLLS_MAX || scope.isClosed) return false
      await scope.sleep(POLL_MS)
    }
    return (
      ((await store.copyRule?.whenCommitted?.()) ?? true) &&
      !scope.isClosed &&
      !store.damage.sorted.blocksReclaiming
    )
  }

  async heldFrom(isUrgent: boolean): Promise<number> {
    const { migration, producers } = this.#parts
    const carried = await migration.carriedFrom()
    const recentFrom = this.canSortUndecided ? this.#recentFrom : 0
    return isUrgent ? carried : Math.min(carried, Math.max(producers.retainFrom(), recentFrom))
  }

  /** Open transactions after this log offset mostly end soon, so sorting waits instead of writing them twice. */
  get #recentFrom(): number {
    const { end, files } = this.#parts.store.log
    return end - files.fileBytes / 2
  }

  copied(): void {
    const { producers, store } = this.#parts
    // Replay open transactions only after a first copy from a replica. A repair brings no records that are new here.
    if (store.isOpen && store.damage.sorted.isIncomplete) producers.replayUndecided()
  }

  isDecided(queue: ConsumeQueue, end: number): boolean {
    return this.#parts.producers.isDecided(queue, end)
  }

  async saveStateBefore(end: number): Promise<boolean> {
    const { metadata, producers, scope } = this.#parts
    if (!(await producers.saveBefore(end))) return false
    if (producers.isUnused) return true
    // Wait before the sync, because the table journal is written at the end of the turn.
    await scope.sleep(POLL_MS)
    if (!scope.isClosed) await metadata.syncAll()
    return true
  }

  completed(record: RecordScan): RecordScan | undefined {
    const { owner } = this.#parts
    if (isWithheld(record.buffer, record.at)) return undefined
    return record.topic === owner.topic ? owner.completed(record) : record
  }

  transactionOutcomeOf(queue: ConsumeQueue, record: RecordScan): 'kept' | 'dropped' | 'undecided' {
    return this.#parts.producers.transactionOutcomeOf(queue, record)
  }
}
