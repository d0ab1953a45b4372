import { MqError, messageOf } from '../../../../../base/errors.ts'
import type { PeerCall } from '../../../../../protocol/peer/peer-call.ts'
import type { KafkaState } from '../../../model/kafka-state.ts'
import type { ProducerTransactions } from '../../../model/producer-transactions.ts'
import {
  type BranchName,
  LOST,
  type Participant,
  type TransactionState,
} from '../../../model/transaction-state.ts'
import type { LeaderParts } from '../../kafka-parts.ts'
import {
  type Addition,
  type Break,
  CALL_MS,
  END,
  EXTEND,
  isBreak,
  type Outcome,
  PREPARE,
  SECURE,
  SETTLE,
  termOf,
  type Vote,
} from './branch-calls.ts'
import { whenDurable } from './durable.ts'
import { noteStep } from './steps.ts'

interface Extensions {
  readonly participants: readonly Participant[]
  /** After a `Break`, the transaction cannot commit any more. */
  readonly failure: MqError | Break | undefined
}

const byState = new WeakMap<KafkaState, Participants>()

/** The gateway and the leader's service share one, and either can start first. */
export function participantsOf(parts: LeaderParts): Participants {
  const participants = byState.get(parts.state) ?? new Participants(parts)
  byState.set(parts.state, participants)
  return participants
}

/**
 * The coordinator's side of two-phase commit. No outcome leaves this group before it is durable. Commits are remembered
 * until their branches have durably ended, so any unknown branch counts as aborted.
 */
export class Participants {
  readonly #parts: LeaderParts
  readonly #transactions: ProducerTransactions
  /** Outcomes that are not sent to their branches yet, by transactional id. The promise does not reject. */
  readonly #telling = new Map<string, Promise<unknown>>()

  constructor(parts: LeaderParts) {
    this.#parts = parts
    this.#transactions = parts.state.producerTransactions
  }

  /**
   * Like `ProducerTransactions.exclusive`, for an id that this group coordinates.
   * @throws MqError notLeader, busy
   */
  coordinate<Result>(
    id: string,
    work: (state: TransactionState | undefined) => Promise<Result>,
  ): Promise<Result> {
    return this.#transactions.exclusive(id, (state) => {
      this.#parts.state.slots.refuseUnlessServed(id)
      // a branch is here if its coordinator was removed. It ends when it asks
      if (state?.status === 'open' && (state.branch || state.isCommitting))
        throw new MqError('busy', `the last transaction of ${id} has not ended yet`)
      return work(state?.branch ? undefined : state)
    })
  }

  /** Adds queues and offsets at the other groups. The result must be stored before the producer learns of it. */
  async extend(state: TransactionState, additions: ReadonlyMap<string, Addition>): Promise<Extensions> {
    const { refusal } = this.#parts.broker
    // each repetition would leave an aborted branch with its markers
    if (refusal !== undefined)
      return { participants: state.participants, failure: new MqError('notWritable', refusal) }
    // the last branches usually end first then, which saves two calls
    await this.#telling.get(state.id)
    const participants = new Map(state.participants.map((each) => [each.owner, each]))
    const others = [...additions].filter(([owner]) => owner !== this.#parts.state.peers.own)
    const failure = await failureOf(
      others.map(async ([owner, addition]) => {
        const extended = await this.#extendAt(owner, state, addition)
        if (!isBreak(extended)) participants.set(owner, extended)
        return extended
      }),
    )
    return { participants: [...participants.values()], failure }
  }

  /**
   * Collects the votes, and stores the commit. If a vote is not durable yet, `complete` must follow.
   * @returns why a branch cannot commit, if so
   * @throws MqError if a vote is missing. The transaction stays open
   */
  async commit(state: TransactionState): Promise<Break | undefined> {
    const { id, participants } = state
    if (participants.some(({ owner }) => this.#isRemoved(owner))) return 'lost'
    noteStep(this.#parts, id, 'preparing')
    const vote = await this.#weakestVote(state, PREPARE)
    if (vote === 'durable') await this.#decide(state)
    else if (vote === 'stored') {
      await this.#transactions.change({ ...state, isCommitting: true })
      noteStep(this.#parts, id, 'accepted')
    }
    return isBreak(vote) ? vote : undefined
  }

  /** Ends a transaction that `isCommitting`. Its id need not be served, because it cannot move before. */
  complete(id: string): Promise<void> {
    return this.#transactions.exclusive(id, async (known) => {
      if (!known?.isCommitting) return
      const state = { ...known, isCommitting: undefined }
      if ((await this.#weakestVote(state, SECURE)) === 'durable') return this.#decide(state)
      await this.abort(state, 'lost')
      this.#parts.log.warn(
        { transactionalId: id },
        'an acknowledged Kafka transaction is aborted: one of its groups has lost the end of its log',
      )
    })
  }

  /** Aborts a transaction with a broken branch. For its producer, that is like a loss or a timeout at this group. */
  async abort(state: TransactionState, cause: Break): Promise<void> {
    const { epoch, producerId } = state
    await this.#transactions.fence(cause === 'lost' ? { ...state, stamp: LOST } : state, {
      producerId,
      epoch,
    })
  }

  /** Sends a stored decision to its branches, once. */
  tell(state: TransactionState, branches: readonly BranchName[]): void {
    const { id } = state
    noteStep(this.#parts, id, 'decided')
    const calls = whenDurable(this.#parts.broker, state.minCopies).then(() => {
      noteStep(this.#parts, id, 'decision-durable')
      return branches.map((branch) => this.#call(branch.owner, END, this.#outcomeOf(id, state, branch)))
    })
    calls
      .then((each) => Promise.all(each))
      .catch((error) =>
        this.#parts.log.warn(
          { transactionalId: id, error: messageOf(error) },
          'could not end a Kafka transaction at all its groups yet',
        ),
      )
    const sent: Promise<unknown> = Promise.allSettled([calls]).then(
      () => this.#telling.get(id) === sent && this.#telling.delete(id),
    )
    this.#telling.set(id, sent)
  }

  /**
   * Ends the `unfenced` branches, within `coordinate`.
   * @throws MqError if one of their groups does not confirm that
   */
  async completeFence(state: TransactionState): Promise<TransactionState> {
    if (!state.unfenced?.length) return state
    await Promise.all(state.unfenced.map((branch) => this.#settleAt(branch, state)))
    return this.#transactions.change({ ...state, unfenced: undefined })
  }

  /** Answers a branch. It waits for the request that has begun the branch, and has not stored that yet. */
  async answer(id: string, branch: BranchName): Promise<Outcome> {
    const state = await this.#transactions.exclusive(id, async (known) => {
      this.#parts.state.slots.refuseUnlessServed(id)
      return known
    })
    return this.#durableOutcomeOf(id, state, branch)
  }

  /** Repeats the commits and fences of an id, and notes those that are durable at their groups. */
  async settle(id: string): Promise<void> {
    await this.complete(id)
    const state = this.#transactions.all.get(id)
    const { slots } = this.#parts.state
    if (!state || !slots.isServed(id)) return
    const { commits = [], unfenced = [] } = state
    const settled: BranchName[] = []
    const failure = await failureOf(
      [...commits.filter(({ isSettled }) => !isSettled), ...unfenced].map(async (branch) => {
        await this.#settleAt(branch, state)
        settled.push(branch)
      }),
    )
    if (settled.length > 0)
      await this.#transactions.exclusive(id, async (known) => {
        // a move or the next commit has begun meanwhile. Another run follows it
        if (!known || known.branch || known.isCommitting || !slots.isServed(id)) return
        await this.#transactions.change({
          ...known,
          commits: known.commits?.map((each) =>
            includes(settled, each) ? { ...each, isSettled: true } : each,
          ),
          unfenced: known.unfenced?.filter((each) => !includes(settled, each)),
        })
        noteStep(this.#parts, id, 'settled')
      })
    if (failure) throw failure
  }

  async #settleAt(branch: BranchName, state: TransactionState): Promise<void> {
    if (this.#isRemoved(branch.owner)) return
    await this.#call(branch.owner, SETTLE, await this.#durableOutcomeOf(state.id, state, branch))
  }

  async #weakestVote({ id, participants }: TransactionState, kind: typeof PREPARE): Promise<Vote['result']> {
    const term = termOf(this.#parts, id)
    let isDurable = true
    const failure = await failureOf(
      participants.map(async ({ owner, sequence, stamp }) => {
        if (this.#isRemoved(owner)) return 'durable'
        const { result } = await this.#call(owner, kind, { id, term, stamp, sequence })
        isDurable &&= result === 'durable'
        return result
      }),
    )
    if (isBreak(failure)) return failure
    if (failure) throw failure
    return isDurable ? 'durable' : 'stored'
  }

  async #decide(state: TransactionState): Promise<void> {
    const { commits = [], id, participants } = state
    noteStep(this.#parts, id, 'voted')
    // a vote has also made the end of the group's last branch durable
    const kept = commits.filter(({ owner }) => !participants.some((each) => each.owner === owner))
    const added = participants.map(({ owner, stamp }) => ({ owner, stamp, isSettled: false }))
    await this.#transactions.end({ ...state, commits: [...kept, ...added] }, true)
  }

  async #extendAt(owner: string, state: TransactionState, addition: Addition): Promise<Participant | Break> {
    const { beganMs, epoch, id, producerId, timeoutMs } = state
    const known = state.participants.find((each) => each.owner === owner)
    const ageMs = Math.round(this.#transactions.nowMs - beganMs)
    const call = {
      id,
      term: termOf(this.#parts, id),
      producerId,
      epoch,
      stamp: known?.stamp,
      sequence: (known?.sequence ?? 0) + 1,
      timeoutMs,
      ageMs,
      hasAborted: state.abortedEpoch === epoch,
      ...addition,
    }
    let extended = await this.#call(owner, EXTEND, call)
    if (extended.result === 'occupied') {
      await this.#call(owner, END, await this.#durableOutcomeOf(id, state, { owner, stamp: extended.stamp }))
      extended = await this.#call(owner, EXTEND, call)
    } else if (extended.result === 'overtaken') {
      call.sequence = (extended.sequence ?? 0) + 1
      extended = await this.#call(owner, EXTEND, call)
    }
    if (isBreak(extended.result)) return extended.result
    if (extended.result !== 'stored')
      throw new MqError('busy', `${owner} is busy with earlier calls for ${id}`)
    const { sequence } = call
    return { owner, stamp: extended.stamp, sequence, queues: [...(known?.queues ?? []), ...addition.queues] }
  }

  async #durableOutcomeOf(
    id: string,
    state: TransactionState | undefined,
    branch: BranchName,
  ): Promise<Outcome> {
    const outcome = this.#outcomeOf(id, state, branch)
    if (outcome.status !== 'open') await whenDurable(this.#parts.broker, state?.minCopies)
    return outcome
  }

  #outcomeOf(id: string, state: TransactionState | undefined, branch: BranchName): Outcome {
    const { epoch = 0, producerId = -1 } = state ?? {}
    return {
      id,
      term: termOf(this.#parts, id),
      producerId,
      epoch,
      stamp: branch.stamp,
      status: statusOf(state, branch),
    }
  }

  #isRemoved(group: string): boolean {
    const { peers } = this.#parts.state
    return peers.isMember && !peers.has(group) && this.#parts.broker.catalogue.table.log.isWhole
  }

  /** @throws MqError messageIllegal; else busy, so that clients repeat their request here */
  async #call<Call, Result>(group: string, kind: PeerCall<Call, Result>, call: Call): Promise<Result> {
    try {
      return await this.#parts.state.peers.call(group, kind, call, CALL_MS)
    } catch (error) {
      if (error instanceof MqError && error.kind === 'messageIllegal') throw error
      throw new MqError('busy', `${group} cannot take part in the transaction now: ${messageOf(error)}`)
    }
  }
}

/** What the state of a coordinator says about a branch. */
export function statusOf(state: TransactionState | undefined, branch: BranchName): Outcome['status'] {
  if (includes(state?.participants ?? [], branch)) return 'open'
  return includes(state?.commits ?? [], branch) ? 'committed' : 'aborted'
}

function includes(branches: readonly BranchName[], { owner, stamp }: BranchName): boolean {
  return branches.some((each) => each.owner === owner && each.stamp === stamp)
}

/** Waits for all calls. A loss comes before another `Break`, and that before an error. */
async function failureOf(calls: readonly Promise<unknown>[]): Promise<Extensions['failure']> {
  const results = await Promise.allSettled(calls)
  const breaks = results.map((each) => each.status === 'fulfilled' && each.value).filter(isBreak)
  if (breaks.includes('lost')) return 'lost'
  return breaks[0] ?? results.find((each) => each.status === 'rejected')?.reason
}
