import { messageOf } from '../../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { ReplicationPolicy } from '../../../store/append/durability.ts'
import type { AppendOutcome } from '../../../store/append/pending-appends.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { Replication } from './replication.ts'

/** Polling interval for timeouts, lost replicas and late syncs. Replication progress is reported at once. */
const CHECK_MS = 20

/** How long the replication status is cached, because computing it reads the log. */
const STATUS_CACHE_MS = 100

/** Specific slaves that must have a part of the log. No other slave can take their place. */
export interface SlaveQuorum {
  readonly replicaIds: readonly string[]
  /** How many of these slaves may lack that part of the log. */
  readonly missingMax: number
}

/** The replication and sync that a sender requires for a written part of the log. */
export interface DurabilityRequirement {
  /** Log offset up to which the requirement must be met. */
  readonly end: number
  /** Required number of copies, including this broker's. */
  readonly copies: number
  readonly quorum?: SlaveQuorum | undefined
  /** Whether this broker must have synced the records to its disk, whatever the flush mode is. */
  readonly needsSync: boolean
  /** Monotonic time at which the wait fails. */
  readonly dueMs: number
  isWanted(): boolean
  ended(outcome: AppendOutcome): void
}

interface ConfirmationsParts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly log: Logger
  readonly scope: Scope
  readonly replication: Replication | undefined
}

/** Lets a sender wait for more copies, a sync, or longer than the store does. All counts include this broker. */
export class Confirmations implements BrokerFeature {
  /** Called when another slave may have caught up with the log. */
  onSlaveCaughtUp: (() => void) | undefined
  readonly #parts: ConfirmationsParts
  /** Pending requirements with the replication policy at their start. After a role change, offsets can be reused. */
  readonly #pendingRequirements = new Map<DurabilityRequirement, ReplicationPolicy | undefined>()
  #timer: Timer | undefined
  #isSyncing = false
  #inSyncCache = { count: 1, untilMs: Number.NEGATIVE_INFINITY }

  constructor(parts: ConfirmationsParts) {
    this.#parts = parts
  }

  /** The stored number of replicas, including this broker. */
  get replicaCount(): number {
    return this.#parts.replication?.replicaCount ?? 1
  }

  /** The replica id of this broker's store. */
  get ownId(): string | undefined {
    return this.#parts.replication?.replicaId
  }

  /** Replica ids of the connected slaves that have nearly caught up with the log at some time. */
  get caughtUpIds(): readonly string[] {
    return this.#parts.store.copyRule?.caughtUpIds?.() ?? []
  }

  /** The reason why the store refuses new messages while earlier ones are not replicated. Undefined if it does not. */
  get refusal(): string | undefined {
    return this.#parts.store.copyRule?.uncopiedRefusal
  }

  /** Whether enough slaves of a quorum are connected and have the log before `end`. This broker may be one of them. */
  reaches(quorum: SlaveQuorum | undefined, end = 0): boolean {
    if (!quorum) return true
    const rule = this.#parts.store.copyRule
    let missing = 0
    for (const id of quorum.replicaIds) if (id !== this.ownId && (rule?.endOf?.(id) ?? -1) < end) missing++
    return missing <= quorum.missingMax
  }

  /** The number of copies that a message has when the store reports it as stored. */
  get usualCopies(): number {
    const rule = this.#parts.store.copyRule
    return rule?.copiesNeeded ?? (rule?.waits ? 2 : 1)
  }

  get connectedCount(): number {
    return 1 + this.#replicaEnds.length
  }

  /** Says why sends cannot be confirmed if too few slaves are connected. Undefined if enough are. */
  get shortage(): string | undefined {
    if (!this.#lacksConnections(this.usualCopies)) return undefined
    return `a slave is missing: ${this.connectedCount} of ${this.usualCopies} required replicas are connected (inSyncReplicas)`
  }

  /** Returns the copies to wait for when a sender asks for `wanted`, which is capped at the number of replicas. */
  copiesFor(wanted: number): number {
    return Math.max(wanted > 1 ? Math.min(wanted, this.replicaCount) : 1, this.usualCopies)
  }

  /**
   * Whether too few replicas are in sync to accept a message that needs these copies.
   * @throws the disk's error
   */
  lacksInSyncReplicas(copies: number): boolean {
    return this.#lacksConnections(copies) || (copies > this.usualCopies && this.#inSyncCount < copies)
  }

  /** Waits until a requirement is met or fails. Its `ended` can be called before this method returns. */
  wait(requirement: DurabilityRequirement): void {
    this.#pendingRequirements.set(requirement, this.#parts.store.copyRule)
    this.#checkRequirement(requirement, requirement.copies > this.usualCopies ? this.#replicaEnds : [])
  }

  /** Rechecks the pending requirements. Called when a replica may have reported progress, or a wait is cancelled. */
  check(): void {
    if (this.#pendingRequirements.size === 0) return
    const ends = this.#replicaEnds
    for (const requirement of this.#pendingRequirements.keys()) this.#checkRequirement(requirement, ends)
  }

  drain(): void {
    this.check()
  }

  get #replicaEnds(): readonly number[] {
    return this.#parts.store.copyRule?.replicaEnds?.() ?? []
  }

  get #inSyncCount(): number {
    const nowMs = this.#parts.clock.monoMs()
    if (nowMs >= this.#inSyncCache.untilMs) {
      const others = this.#parts.replication?.status().slaves ?? []
      this.#inSyncCache = {
        count: 1 + others.filter(({ isInSync }) => isInSync).length,
        untilMs: nowMs + STATUS_CACHE_MS,
      }
    }
    return this.#inSyncCache.count
  }

  #lacksConnections(copies: number): boolean {
    if (copies > this.usualCopies) return this.connectedCount < copies
    return copies > 1 && this.#parts.store.copyRule?.lacksSlaves === true
  }

  #checkRequirement(requirement: DurabilityRequirement, ends: readonly number[]): void {
    const { clock, scope, store } = this.#parts
    const isSameRole = this.#pendingRequirements.get(requirement) === store.copyRule
    const outcome = isSameRole ? this.#outcomeOf(requirement, ends) : 'replicaTimeout'
    const isOpen =
      outcome === 'flushTimeout' ||
      (outcome !== 'stored' &&
        !this.#lacksConnections(requirement.copies) &&
        this.reaches(requirement.quorum))
    if (
      isOpen &&
      isSameRole &&
      !scope.isClosed &&
      clock.monoMs() < requirement.dueMs &&
      requirement.isWanted()
    ) {
      if (requirement.needsSync && store.log.durableEnd < requirement.end) void this.#sync()
      this.#timer ??= scope.after(CHECK_MS, () => {
        this.#timer = undefined
        this.check()
      })
      return
    }
    this.#pendingRequirements.delete(requirement)
    requirement.ended(outcome)
  }

  #outcomeOf(
    { copies, end, needsSync, quorum }: DurabilityRequirement,
    ends: readonly number[],
  ): AppendOutcome {
    const { confirmedEnd, copyRule, log, storedEnd } = this.#parts.store
    const usualEnd = copyRule?.copiedEnd?.() ?? confirmedEnd
    if (Math.max(storedEnd, confirmedEnd) < end || (needsSync && log.durableEnd < end)) return 'flushTimeout'
    const isCopied =
      copies > this.usualCopies
        ? 1 + ends.filter((each) => each >= end).length >= copies
        : copies === 1 || usualEnd >= end
    return isCopied && this.reaches(quorum, end) ? 'stored' : 'replicaTimeout'
  }

  /** Syncs the log once for all waiters. After a failure, the store repairs the log with its own next sync. */
  async #sync(): Promise<void> {
    const { log, store } = this.#parts
    if (this.#isSyncing || store.log.hasFailedSync) return
    const before = store.log.durableEnd
    this.#isSyncing = true
    await store.log
      .datasync()
      .catch((error) => log.warn({ error: messageOf(error) }, 'could not sync the log for a sender'))
    this.#isSyncing = false
    if (store.log.durableEnd > before) this.check()
  }
}
