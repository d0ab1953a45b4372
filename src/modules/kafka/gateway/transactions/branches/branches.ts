import { MqError } from '../../../../../base/errors.ts'
import type { ProducerTransactions } from '../../../model/producer-transactions.ts'
import {
  LOST,
  NOTHING_OPEN,
  stampOf,
  type TransactionState,
  withOffsets,
} from '../../../model/transaction-state.ts'
import type { LeaderParts } from '../../kafka-parts.ts'
import { minCopiesOf } from '../transaction-copies.ts'
import {
  ASK,
  type Break,
  CALL_MS,
  type Extended,
  type Extension,
  isBreak,
  type Outcome,
  type Preparation,
  type Vote,
} from './branch-calls.ts'
import { isLazy, whenDurable } from './durable.ts'
import { noteStep } from './steps.ts'

/** No former leader is expected to be reached for longer. */
const STALE_MS = 60_000

const IS_LOST: Extended = { result: 'lost', stamp: LOST }

/**
 * The parts that this group has of transactions that others coordinate. Each branch gets a stamp that is never used
 * again, and all later calls name it. So a late call does nothing, and a branch that was lost cannot begin again unnoticed.
 */
export class Branches {
  readonly #parts: LeaderParts
  readonly #transactions: ProducerTransactions

  constructor(parts: LeaderParts) {
    this.#parts = parts
    this.#transactions = parts.state.producerTransactions
  }

  /** Begins a branch, or adds queues and offsets to it. */
  extend(call: Extension): Promise<Extended> {
    return this.#withBranch(call.id, async (known) => {
      if (call.stamp === undefined) return this.#begin(known, call)
      if (
        !known ||
        known.branch?.isPrepared ||
        !isIntact(this.#parts, known, { stamp: call.stamp, sequence: call.sequence - 1 })
      )
        return { result: breakOf(this.#parts, known, call.stamp), stamp: call.stamp }
      checkTerm(known, call.term)
      // a failed call and the next one have the same number, and can arrive in either order
      const { sequence = 0 } = known
      if (call.sequence <= sequence) return { result: 'overtaken', stamp: call.stamp, sequence }
      return this.#add(known, call)
    })
  }

  /** Promises to commit if the coordinator says so. The record follows all messages of the branch. */
  async prepare({ id, sequence, stamp, term }: Preparation, needsSync: boolean): Promise<Vote> {
    const { broker } = this.#parts
    const prepared = await this.#withBranch(id, async (known) => {
      // a promoted slave can lack the decision of its master
      if (known?.status === 'committed' && stampOf(known) === stamp) return known
      if (!known || !isIntact(this.#parts, known, { stamp, sequence }))
        return breakOf(this.#parts, known, stamp)
      if (needsSync && known.branch?.isPrepared) return known
      checkTerm(known, term)
      // the move may be cancelled already, and its rows would then undo the vote
      if (isArriving(this.#parts, id)) throw moving(id)
      if (this.#transactions.lacksRecords(known)) {
        await this.#transactions.end(known, false)
        return 'aborted'
      }
      const state = await this.#transactions.change({ ...known, branch: { term, isPrepared: true } })
      noteStep(this.#parts, id, 'prepare-stored')
      return state
    })
    if (isBreak(prepared)) return { result: prepared }
    if (!needsSync && isLazy(broker, prepared.minCopies)) return { result: 'stored' }
    await whenDurable(broker, prepared.minCopies)
    noteStep(this.#parts, id, 'prepared')
    return { result: 'durable' }
  }

  /** Writes the markers and offsets of a branch, if it is still open. */
  end(outcome: Outcome): Promise<void> {
    const { id, producerId, stamp, status, term } = outcome
    return this.#withBranch(id, async (known) => {
      if (known?.status !== 'open' || stampOf(known) !== stamp || status === 'open') return
      // a former leader knows nothing of this branch. But terms can go back after a restore, so that has a limit
      const isOverdue = this.#transactions.nowMs - known.changedMs > known.timeoutMs + STALE_MS
      if (status === 'aborted' && !isOverdue) checkTerm(known, term)
      const epoch = Math.max(known.epoch, producerId === known.producerId ? outcome.epoch : 0)
      // a promoted slave spares a stamp for one epoch only, and the next branch must not take that for a loss
      const { producerIds } = this.#parts.state
      const isOutgrown = producerIds.isRetired({ ...known, epoch }) && !producerIds.isRetired(known)
      const next = { ...known, epoch, stamp: isOutgrown ? producerIds.stamp() : stamp }
      await this.#transactions.end(next, status === 'committed')
      noteStep(this.#parts, id, 'ended')
    })
  }

  /** Like `end`. The coordinator may forget the outcome afterwards. */
  async settle(outcome: Outcome): Promise<void> {
    await this.end(outcome)
    // after the markers
    const known = await this.#withBranch(outcome.id, async (state) => state)
    await whenDurable(this.#parts.broker, known?.minCopies)
    noteStep(this.#parts, outcome.id, 'end-durable')
  }

  /** Asks the coordinator about an open branch. It does not repeat all aborts, and may not know the branch. */
  async ask(id: string): Promise<void> {
    const { peers, slots } = this.#parts.state
    const state = this.#transactions.all.get(id)
    if (!state) return
    noteStep(this.#parts, id, 'asking')
    await this.end(
      await peers.call(slots.ownerOf(id), ASK, { id, owner: peers.own, stamp: stampOf(state) }, CALL_MS),
    )
  }

  /** @throws MqError busy while this group has the state of the coordinator, as during a move of its slot */
  #withBranch<Result>(
    id: string,
    work: (state: TransactionState | undefined) => Promise<Result>,
  ): Promise<Result> {
    return this.#transactions.exclusive(id, (state) => {
      if (!state || state.branch) return work(state)
      throw moving(id)
    })
  }

  async #begin(known: TransactionState | undefined, call: Extension): Promise<Extended> {
    const { ageMs, epoch, id, producerId, timeoutMs } = call
    if (known?.status === 'open') return { result: 'occupied', stamp: stampOf(known) }
    const { producerIds } = this.#parts.state
    const last = known?.producerId === producerId ? known : undefined
    // lost records of an aborted transaction leave a gap in the sequences of this epoch
    const mayHaveSent = last?.epoch === epoch || call.hasAborted
    if (last && (last.epoch > epoch || (mayHaveSent && producerIds.isRetired(last)))) return IS_LOST
    const { nowMs } = this.#transactions
    const stamp = producerIds.stamp()
    const times = { timeoutMs, beganMs: nowMs - ageMs, changedMs: nowMs }
    return this.#add(
      { id, producerId, epoch, stamp, heir: undefined, status: 'open', ...times, ...NOTHING_OPEN },
      call,
    )
  }

  async #add(state: TransactionState, { id, offsets, queues, sequence, term }: Extension): Promise<Extended> {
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
    noteStep(this.#parts, id, 'extended')
    return { result: 'stored', stamp: stampOf(state) }
  }
}

/** Whether a branch is open, and has all that it has confirmed to its coordinator and to the producer. */
export function isIntact(
  parts: LeaderParts,
  state: TransactionState,
  { sequence, stamp }: Pick<Preparation, 'sequence' | 'stamp'>,
): boolean {
  if (state.status !== 'open' || stampOf(state) !== stamp || (state.sequence ?? 0) < sequence) return false
  return state.branch?.isPrepared === true || !parts.state.producerIds.isRetired(state)
}

/** Why a branch is not intact. */
export function breakOf(parts: LeaderParts, state: TransactionState | undefined, stamp: number): Break {
  const isAborted = state?.status === 'aborted' && stampOf(state) === stamp
  return isAborted && !parts.state.producerIds.isRetired(state) ? 'aborted' : 'lost'
}

/** Whether the slot of an id is on its way to this group. */
export function isArriving({ state: { peers, slots } }: LeaderParts, id: string): boolean {
  return slots.map.moves.some((move) => move.to === peers.number && move.slots.includes(slots.slotOf(id)))
}

function moving(id: string): MqError {
  return new MqError('busy', `the coordinator of transactional id ${id} is moving`)
}

/** @throws MqError busy */
function checkTerm({ branch, id }: TransactionState, term: number): void {
  if (term < (branch?.term ?? 0)) throw new MqError('busy', `transactional id ${id} has a newer coordinator`)
}
