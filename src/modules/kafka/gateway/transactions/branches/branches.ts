import { MqError } from '../../../../../base/errors.ts'
import type { ProducerTransactions } from '../../../model/producer-transactions.ts'
import {
  LOST_STAMP,
  NOTHING_OPEN,
  stampOf,
  type TransactionState,
  withOffsets,
} from '../../../model/transaction-state.ts'
import type { LeaderParts } from '../../kafka-parts.ts'
import { minCopiesOf } from '../transaction-copies.ts'
import {
  ASK_OUTCOME,
  type BranchFailure,
  type BranchOutcome,
  CALL_TIMEOUT_MS,
  type ExtendBranchRequest,
  type ExtendBranchResult,
  isBranchFailure,
  type PrepareRequest,
  type Vote,
} from './branch-calls.ts'
import { acksBeforeSync, whenDurable } from './durable.ts'
import { logTransactionStep } from './steps.ts'

/** How long a deposed leader is assumed to stay reachable at most. */
const STALE_MS = 60_000

const LOST_RESULT: ExtendBranchResult = { result: 'lost', stamp: LOST_STAMP }

/**
 * The participant side of two-phase commit: this broker group's branches of transactions that others coordinate. Each
 * branch gets a unique stamp, which all later calls name. So a late call does nothing, and a lost branch cannot restart
 * unnoticed.
 */
export class Branches {
  readonly #parts: LeaderParts
  readonly #transactions: ProducerTransactions

  constructor(parts: LeaderParts) {
    this.#parts = parts
    this.#transactions = parts.state.producerTransactions
  }

  /** Begins a branch, or adds queues and offsets to it. */
  extend(call: ExtendBranchRequest): Promise<ExtendBranchResult> {
    return this.#withBranch(call.id, async (known) => {
      if (call.stamp === undefined) return this.#begin(known, call)
      if (
        !known ||
        known.branch?.isPrepared ||
        !isIntact(this.#parts, known, { stamp: call.stamp, sequence: call.sequence - 1 })
      )
        return { result: branchFailureOf(this.#parts, known, call.stamp), stamp: call.stamp }
      checkTerm(known, call.term)
      // Refuse a used sequence number: a failed call and the next one share it, and can arrive in either order.
      const { sequence = 0 } = known
      if (call.sequence <= sequence) return { result: 'overtaken', stamp: call.stamp, sequence }
      return this.#add(known, call)
    })
  }

  /** Votes to commit a branch. The vote's log record follows all messages of the branch. */
  async prepare({ id, sequence, stamp, term }: PrepareRequest, needsSync: boolean): Promise<Vote> {
    const { broker } = this.#parts
    const prepared = await this.#withBranch(id, async (known) => {
      // The branch may be committed already: a coordinator that was promoted from slave can lack the commit record.
      if (known?.status === 'committed' && stampOf(known) === stamp) return known
      if (!known || !isIntact(this.#parts, known, { stamp, sequence }))
        return branchFailureOf(this.#parts, known, stamp)
      if (needsSync && known.branch?.isPrepared) return known
      checkTerm(known, term)
      // Do not vote while the id's slot is moving here, because importing the slot's state would overwrite the vote.
      if (isSlotMovingHere(this.#parts, id)) throw coordinatorMovingError(id)
      if (this.#transactions.lacksRecords(known)) {
        await this.#transactions.end(known, false)
        return 'aborted'
      }
      const state = await this.#transactions.change({ ...known, branch: { term, isPrepared: true } })
      logTransactionStep(this.#parts, id, 'prepare-stored')
      return state
    })
    if (isBranchFailure(prepared)) return { result: prepared }
    if (!needsSync && acksBeforeSync(broker, prepared.minCopies)) return { result: 'stored' }
    await whenDurable(broker, prepared.minCopies)
    logTransactionStep(this.#parts, id, 'prepared')
    return { result: 'durable' }
  }

  /** Writes the markers and offsets of a branch, if it is still open. */
  end(outcome: BranchOutcome): Promise<void> {
    const { id, producerId, stamp, status, term } = outcome
    return this.#withBranch(id, async (known) => {
      if (known?.status !== 'open' || stampOf(known) !== stamp || status === 'open') return
      // Ignore an abort with an older term only until the branch is overdue, because a restore can lower the terms.
      const isOverdue = this.#transactions.nowMs - known.changedMs > known.timeoutMs + STALE_MS
      if (status === 'aborted' && !isOverdue) checkTerm(known, term)
      const epoch = Math.max(known.epoch, producerId === known.producerId ? outcome.epoch : 0)
      // Renew a stamp that survived a failover: it is valid for one epoch only, and would then look like data loss.
      const { producerIds } = this.#parts.state
      const isOutgrown = producerIds.isRetired({ ...known, epoch }) && !producerIds.isRetired(known)
      const next = { ...known, epoch, stamp: isOutgrown ? producerIds.nextStamp() : stamp }
      await this.#transactions.end(next, status === 'committed')
      logTransactionStep(this.#parts, id, 'ended')
    })
  }

  /** Like `end`, but waits until the end is durable. The coordinator may then forget the outcome. */
  async endDurably(outcome: BranchOutcome): Promise<void> {
    await this.end(outcome)
    // Queue behind the id's earlier work, so that the markers are written before the durability wait.
    const known = await this.#withBranch(outcome.id, async (state) => state)
    await whenDurable(this.#parts.broker, known?.minCopies)
    logTransactionStep(this.#parts, outcome.id, 'end-durable')
  }

  /** Asks the coordinator for an open branch's outcome, because the coordinator does not resend every abort. */
  async askOutcome(id: string): Promise<void> {
    const { peers, slots } = this.#parts.state
    const state = this.#transactions.all.get(id)
    if (!state) return
    logTransactionStep(this.#parts, id, 'asking')
    await this.end(
      await peers.call(
        slots.ownerOf(id),
        ASK_OUTCOME,
        { id, owner: peers.own, stamp: stampOf(state) },
        CALL_TIMEOUT_MS,
      ),
    )
  }

  /** Runs `work` exclusively. @throws MqError busy if this group holds the id's coordinator state, as in a slot move */
  #withBranch<Result>(
    id: string,
    work: (state: TransactionState | undefined) => Promise<Result>,
  ): Promise<Result> {
    return this.#transactions.exclusive(id, (state) => {
      if (!state || state.branch) return work(state)
      throw coordinatorMovingError(id)
    })
  }

  async #begin(known: TransactionState | undefined, call: ExtendBranchRequest): Promise<ExtendBranchResult> {
    const { ageMs, epoch, id, producerId, timeoutMs } = call
    if (known?.status === 'open') return { result: 'occupied', stamp: stampOf(known) }
    const { producerIds } = this.#parts.state
    const last = known?.producerId === producerId ? known : undefined
    // A producer that has sent in this epoch cannot continue after data loss: its sequence numbers would have a gap.
    const mayHaveSent = last?.epoch === epoch || call.hasAborted
    if (last && (last.epoch > epoch || (mayHaveSent && producerIds.isRetired(last)))) return LOST_RESULT
    const { nowMs } = this.#transactions
    const stamp = producerIds.nextStamp()
    const times = { timeoutMs, beganMs: nowMs - ageMs, changedMs: nowMs }
    return this.#add(
      { id, producerId, epoch, stamp, heir: undefined, status: 'open', ...times, ...NOTHING_OPEN },
      call,
    )
  }

  async #add(
    state: TransactionState,
    { id, offsets, queues, sequence, term }: ExtendBranchRequest,
  ): Promise<ExtendBranchResult> {
    const transactions = this.#transactions
    const unknown = offsets.find(({ topic }) => !this.#parts.broker.topics.get(topic))
    if (unknown) throw new MqError('busy', `topic ${unknown.topic} is being created or deleted`)
    const next = {
      ...state,
      sequence,
      branch: { term, isPrepared: false },
      queues: [...state.queues, ...queues.filter((queue) => !transactions.accepts(id, queue))],
      offsets: withOffsets(state.offsets, offsets, transactions.position),
    }
    await transactions.change({ ...next, minCopies: minCopiesOf(this.#parts, next) })
    logTransactionStep(this.#parts, id, 'extended')
    return { result: 'stored', stamp: stampOf(state) }
  }
}

/** Whether a branch is open, and still has all that it acknowledged to its coordinator and to the producer. */
export function isIntact(
  parts: LeaderParts,
  state: TransactionState,
  { sequence, stamp }: Pick<PrepareRequest, 'sequence' | 'stamp'>,
): boolean {
  if (state.status !== 'open' || stampOf(state) !== stamp || (state.sequence ?? 0) < sequence) return false
  return state.branch?.isPrepared === true || !parts.state.producerIds.isRetired(state)
}

/** Why a branch is not intact. */
export function branchFailureOf(
  parts: LeaderParts,
  state: TransactionState | undefined,
  stamp: number,
): BranchFailure {
  const isAborted = state?.status === 'aborted' && stampOf(state) === stamp
  return isAborted && !parts.state.producerIds.isRetired(state) ? 'aborted' : 'lost'
}

/** Whether a transactional id's slot is being moved to this broker group. */
export function isSlotMovingHere({ state: { peers, slots } }: LeaderParts, id: string): boolean {
  return slots.map.moves.some((move) => move.to === peers.number && move.slots.includes(slots.slotOf(id)))
}

function coordinatorMovingError(id: string): MqError {
  return new MqError('busy', `the coordinator of transactional id ${id} is moving`)
}

/** Fences an outdated coordinator. @throws MqError busy if the branch has seen a higher term */
function checkTerm({ branch, id }: TransactionState, term: number): void {
  if (term < (branch?.term ?? 0)) throw new MqError('busy', `transactional id ${id} has a newer coordinator`)
}
