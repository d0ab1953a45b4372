import { messageOf } from '../../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { CopyRule } from '../../../store/append/durability.ts'
import type { AppendOutcome } from '../../../store/append/pending-appends.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { Replication } from './replication.ts'

/** Timeouts, lost replicas and late syncs are found at this interval. Copies are reported at once. */
const CHECK_MS = 20

/** The status of the replicas reads the log, so it is reused for this long. */
const STATUS_MS = 100

/** Certain slaves that must have a part of the log. No other one can take their place. */
export interface SlaveQuorum {
  readonly replicaIds: readonly string[]
  /** How many of them may lack it. */
  readonly missingMax: number
}

/** What a sender requires of a written part of the log. */
export interface Requirement {
  /** Log offset after that part. */
  readonly end: number
  /** With that of this broker. */
  readonly copies: number
  readonly quorum?: SlaveQuorum | undefined
  /** Whether the disk of this broker must have it, whatever the flush mode is. */
  readonly needsSync: boolean
  /** Monotonic time at which the wait fails. */
  readonly dueMs: number
  isWanted(): boolean
  ended(outcome: AppendOutcome): void
}

interface Parts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly log: Logger
  readonly scope: Scope
  readonly replication: Replication | undefined
}

/** Waits for more copies, a sync or more time than the store does for each message. All counts include this broker. */
export class Confirmations implements BrokerFeature {
  /** Called when `caughtUpIds` may have grown. */
  onSlaveCaughtUp: (() => void) | undefined
  readonly #parts: Parts
  /** With the rule at their start: in another role, the log can get other records at their offsets. */
  readonly #waiting = new Map<Requirement, CopyRule | undefined>()
  #timer: Timer | undefined
  #isSyncing = false
  #inSync = { count: 1, untilMs: Number.NEGATIVE_INFINITY }

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** See `Replication`. */
  get replicaCount(): number {
    return this.#parts.replication?.replicaCount ?? 1
  }

  /** See `Replication`. */
  get ownId(): string | undefined {
    return this.#parts.replication?.replicaId
  }

  /** See `CopyRule`. */
  get caughtUpIds(): readonly string[] {
    return this.#parts.store.copyRule?.caughtUpIds?.() ?? []
  }

  /** See `CopyRule.uncopiedRefusal`. */
  get refusal(): string | undefined {
    return this.#parts.store.copyRule?.uncopiedRefusal
  }

  /** Whether enough slaves of a quorum are connected, and have the log before `end`. One may be this broker by now. */
  reaches(quorum: SlaveQuorum | undefined, end = 0): boolean {
    if (!quorum) return true
    const rule = this.#parts.store.copyRule
    let missing = 0
    for (const id of quorum.replicaIds) if (id !== this.ownId && (rule?.endOf?.(id) ?? -1) < end) missing++
    return missing <= quorum.missingMax
  }

  /** The copies that a message has when the store reports it as stored. */
  get usualCopies(): number {
    const rule = this.#parts.store.copyRule
    return rule?.copiesNeeded ?? (rule?.waits ? 2 : 1)
  }

  get connectedCount(): number {
    return 1 + this.#replicaEnds.length
  }

  /** Describes the slaves that each message waits for, but that are not connected. Undefined if there are none. */
  get shortage(): string | undefined {
    if (!this.#lacksConnections(this.usualCopies)) return undefined
    return `a slave is missing: ${this.connectedCount} of ${this.usualCopies} required replicas are connected (inSyncReplicas)`
  }

  /** The copies for a sender that asks for this many. A group cannot make more than it has replicas. */
  copiesFor(wanted: number): number {
    return Math.max(wanted > 1 ? Math.min(wanted, this.replicaCount) : 1, this.usualCopies)
  }

  /**
   * Whether too few replicas are in sync to accept a message that needs these copies.
   * @throws the disk's error
   */
  lacks(copies: number): boolean {
    return this.#lacksConnections(copies) || (copies > this.usualCopies && this.#inSyncCount < copies)
  }

  /** `ended` can be called before this returns. */
  wait(requirement: Requirement): void {
    this.#waiting.set(requirement, this.#parts.store.copyRule)
    this.#settle(requirement, requirement.copies > this.usualCopies ? this.#replicaEnds : [])
  }

  /** Called when a replica may have reported a copy, or a wait is no longer wanted. */
  check(): void {
    if (this.#waiting.size === 0) return
    const ends = this.#replicaEnds
    for (const requirement of this.#waiting.keys()) this.#settle(requirement, ends)
  }

  drain(): void {
    this.check()
  }

  get #replicaEnds(): readonly number[] {
    return this.#parts.store.copyRule?.replicaEnds?.() ?? []
  }

  get #inSyncCount(): number {
    const nowMs = this.#parts.clock.monoMs()
    if (nowMs >= this.#inSync.untilMs) {
      const others = this.#parts.replication?.status().slaves ?? []
      this.#inSync = {
        count: 1 + others.filter(({ isInSync }) => isInSync).length,
        untilMs: nowMs + STATUS_MS,
      }
    }
    return this.#inSync.count
  }

  #lacksConnections(copies: number): boolean {
    if (copies > this.usualCopies) return this.connectedCount < copies
    return copies > 1 && this.#parts.store.copyRule?.lacksSlaves === true
  }

  #settle(requirement: Requirement, ends: readonly number[]): void {
    const { clock, scope, store } = this.#parts
    const isSameRole = this.#waiting.get(requirement) === store.copyRule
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
    this.#waiting.delete(requirement)
    requirement.ended(outcome)
  }

  #outcomeOf({ copies, end, needsSync, quorum }: Requirement, ends: readonly number[]): AppendOutcome {
    const { confirmedEnd, copyRule, log, storedEnd } = this.#parts.store
    const usualEnd = copyRule?.copiedEnd?.() ?? confirmedEnd
    if (Math.max(storedEnd, confirmedEnd) < end || (needsSync && log.durableEnd < end)) return 'flushTimeout'
    const isCopied =
      copies > this.usualCopies
        ? 1 + ends.filter((each) => each >= end).length >= copies
        : copies === 1 || usualEnd >= end
    return isCopied && this.reaches(quorum, end) ? 'stored' : 'replicaTimeout'
  }

  /** One sync serves all that wait. After a failure, the store repairs the log with its own next sync. */
  async #sync(): Promise<void> {
    const { log, store } = this.#parts
    if (this.#isSyncing || store.log.isSuspect) return
    const before = store.log.durableEnd
    this.#isSyncing = true
    await store.log
      .datasync()
      .catch((error) => log.warn({ error: messageOf(error) }, 'could not sync the log for a sender'))
    this.#isSyncing = false
    if (store.log.durableEnd > before) this.check()
  }
}
