import { MqError, messageOf } from '../../../../../base/errors.ts'
import type { PeerCall } from '../../../../../protocol/peer/peer-call.ts'
import type { KafkaState } from '../../../model/kafka-state.ts'
import type { ProducerTransactions } from '../../../model/producer-transactions.ts'
import {
  type BranchName,
  LOST_STAMP,
  type Participant,
  type TransactionState,
} from '../../../model/transaction-state.ts'
import type { LeaderParts } from '../../kafka-parts.ts'
import {
  type BranchFailure,
  type BranchOutcome,
  CALL_TIMEOUT_MS,
  END,
  END_DURABLY,
  EXTEND,
  isBranchFailure,
  PREPARE,
  PREPARE_DURABLY,
  type TransactionAddition,
  termOf,
  type Vote,
} from './branch-calls.ts'
import { whenDurable } from './durable.ts'
import { logTransactionStep } from './steps.ts'

interface ExtendBranchesResult {
  readonly participants: readonly Participant[]
  /** An error, or a `BranchFailure`, after which the transaction can no longer commit. */
  readonly failure: MqError | BranchFailure | undefined
}

const participantsByState = new WeakMap<KafkaState, Participants>()

/** Returns the broker's one `Participants` instance. The gateway or the leader service can need it first. */
export function participantsOf(parts: LeaderParts): Participants {
  const participants = participantsByState.get(parts.state) ?? new Participants(parts)
  participantsByState.set(parts.state, participants)
  return participants
}

/**
 * The coordinator's side of two-phase commit. No outcome is sent before it is durable. Commits are remembered until
 * their branches have durably ended, so any unknown branch counts as aborted.
 */
export class Participants {
  readonly #parts: LeaderParts
  readonly #transactions: ProducerTransactions
  /** Decisions that are not sent to their branches yet, by transactional id. The promises never reject. */
  readonly #unsentDecisions = new Map<string, Promise<unknown>>()

  constructor(parts: LeaderParts) {
    this.#parts = parts
    this.#transactions = parts.state.producerTransactions
  }

  /**
   * Like `ProducerTransactions.exclusive`, for an id that this broker group coordinates.
   * @throws MqError notLeader, busy
   */
  coordinate<Result>(
    id: string,
    work: (state: TransactionState | undefined) => Promise<Result>,
  ): Promise<Result> {
    return this.#transactions.exclusive(id, (state) => {
      this.#parts.state.slots.refuseUnlessServed(id)
      // A branch of the same id can remain here from a removed coordinator. It ends when it next asks for its outcome.
      if (state?.status === 'open' && (state.branch || state.isCommitting))
        throw new MqError('busy', `the last transaction of ${id} has not ended yet`)
      return work(state?.branch ? undefined : state)
    })
  }

  /** Adds queues and offsets at other broker groups. The result must be stored before the producer sees it. */
  async extend(
    state: TransactionState,
    additions: ReadonlyMap<string, TransactionAddition>,
  ): Promise<ExtendBranchesResult> {
    const { refusal } = this.#parts.broker
    // Fail early while the store refuses writes, or each retry would leave an aborted branch with its markers.
    if (refusal !== undefined)
      return { participants: state.participants, failure: new MqError('notWritable', refusal) }
    // Wait until the previous transaction's decision is sent, so that its branches end first. That saves two calls.
    await this.#unsentDecisions.get(state.id)
    const participants = new Map(state.participants.map((each) => [each.owner, each]))
    const others = [...additions].filter(([owner]) => owner !== this.#parts.state.peers.own)
    const failure = await failureOf(
      others.map(async ([owner, addition]) => {
        const extended = await this.#extendAt(owner, state, addition)
        if (!isBranchFailure(extended)) participants.set(owner, extended)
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
  async commit(state: TransactionState): Promise<BranchFailure | undefined> {
    const { id, participants } = state
    if (participants.some(({ owner }) => this.#isRemoved(owner))) return 'lost'
    logTransactionStep(this.#parts, id, 'preparing')
    const vote = await this.#collectVotes(state, PREPARE)
    if (vote === 'durable') await this.#storeCommit(state)
    else if (vote === 'stored') {
      await this.#transactions.change({ ...state, isCommitting: true })
      logTransactionStep(this.#parts, id, 'accepted')
    }
    return isBranchFailure(vote) ? vote : undefined
  }

  /** Finishes a commit that waits for durable votes. It needs no slot check: the slot cannot move until then. */
  complete(id: string): Promise<void> {
    return this.#transactions.exclusive(id, async (known) => {
      if (!known?.isCommitting) return
      const state = { ...known, isCommitting: undefined }
      if ((await this.#collectVotes(state, PREPARE_DURABLY)) === 'durable') return this.#storeCommit(state)
      await this.abort(state, 'lost')
      this.#parts.log.warn(
        { transactionalId: id },
        'an acknowledged Kafka transaction is aborted: one of its groups has lost the end of its log',
      )
    })
  }

  /** Aborts a transaction whose branch failed. The producer gets the same error as for a local data loss or timeout. */
  async abort(state: TransactionState, cause: BranchFailure): Promise<void> {
    const { epoch, producerId } = state
    await this.#transactions.fence(cause === 'lost' ? { ...state, stamp: LOST_STAMP } : state, {
      producerId,
      epoch,
    })
  }

  /** Sends a stored decision to its branches, once. */
  sendDecision(state: TransactionState, branches: readonly BranchName[]): void {
    const { id } = state
    logTransactionStep(this.#parts, id, 'decided')
    const calls = whenDurable(this.#parts.broker, state.minCopies).then(() => {
      logTransactionStep(this.#parts, id, 'decision-durable')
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
      () => this.#unsentDecisions.get(id) === sent && this.#unsentDecisions.delete(id),
    )
    this.#unsentDecisions.set(id, sent)
  }

  /**
   * Ends the branches that may still accept a fenced producer's records. Call it within `coordinate`.
   * @throws MqError if one of their broker groups does not confirm the end
   */
  async completeFence(state: TransactionState): Promise<TransactionState> {
    if (!state.unfenced?.length) return state
    await Promise.all(state.unfenced.map((branch) => this.#endDurablyAt(branch, state)))
    return this.#transactions.change({ ...state, unfenced: undefined })
  }

  /** Returns a branch's outcome, after waiting for any running request that may have begun the branch. */
  async outcomeFor(id: string, branch: BranchName): Promise<BranchOutcome> {
    const state = await this.#transactions.exclusive(id, async (known) => {
      this.#parts.state.slots.refuseUnlessServed(id)
      return known
    })
    return this.#durableOutcomeOf(id, state, branch)
  }

  /** Resends an id's commits and fences to its branches, and records which are durable there. */
  async resendOutcomes(id: string): Promise<void> {
    await this.complete(id)
    const state = this.#transactions.all.get(id)
    const { slots } = this.#parts.state
    if (!state || !slots.isServed(id)) return
    const { commits = [], unfenced = [] } = state
    const settled: BranchName[] = []
    const failure = await failureOf(
      [...commits.filter(({ isSettled }) => !isSettled), ...unfenced].map(async (branch) => {
        await this.#endDurablyAt(branch, state)
        settled.push(branch)
      }),
    )
    if (settled.length > 0)
      await this.#transactions.exclusive(id, async (known) => {
        // Stop if a slot move or the next commit has begun meanwhile, because either triggers another resend.
        if (!known || known.branch || known.isCommitting || !slots.isServed(id)) return
        await this.#transactions.change({
          ...known,
          commits: known.commits?.map((each) =>
            includesBranch(settled, each) ? { ...each, isSettled: true } : each,
          ),
          unfenced: known.unfenced?.filter((each) => !includesBranch(settled, each)),
        })
        logTransactionStep(this.#parts, id, 'settled')
      })
    if (failure) throw failure
  }

  async #endDurablyAt(branch: BranchName, state: TransactionState): Promise<void> {
    if (this.#isRemoved(branch.owner)) return
    await this.#call(branch.owner, END_DURABLY, await this.#durableOutcomeOf(state.id, state, branch))
  }

  async #collectVotes({ id, participants }: TransactionState, kind: typeof PREPARE): Promise<Vote['result']> {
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
    if (isBranchFailure(failure)) return failure
    if (failure) throw failure
    return isDurable ? 'durable' : 'stored'
  }

  async #storeCommit(state: TransactionState): Promise<void> {
    const { commits = [], id, participants } = state
    logTransactionStep(this.#parts, id, 'voted')
    // Forget the older commits of the broker groups that voted, because voting made those commits durable there.
    const kept = commits.filter(({ owner }) => !participants.some((each) => each.owner === owner))
    const added = participants.map(({ owner, stamp }) => ({ owner, stamp, isSettled: false }))
    await this.#transactions.end({ ...state, commits: [...kept, ...added] }, true)
  }

  async #extendAt(
    owner: string,
    state: TransactionState,
    addition: TransactionAddition,
  ): Promise<Participant | BranchFailure> {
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
    if (isBranchFailure(extended.result)) return extended.result
    if (extended.result !== 'stored')
      throw new MqError('busy', `${owner} is busy with earlier calls for ${id}`)
    const { sequence } = call
    return { owner, stamp: extended.stamp, sequence, queues: [...(known?.queues ?? []), ...addition.queues] }
  }

  async #durableOutcomeOf(
    id: string,
    state: TransactionState | undefined,
    branch: BranchName,
  ): Promise<BranchOutcome> {
    const outcome = this.#outcomeOf(id, state, branch)
    if (outcome.status !== 'open') await whenDurable(this.#parts.broker, state?.minCopies)
    return outcome
  }

  #outcomeOf(id: string, state: TransactionState | undefined, branch: BranchName): BranchOutcome {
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
    return peers.isMember && !peers.has(group) && this.#parts.broker.catalogue.table.log.isConsistent
  }

  /** Calls a broker group. @throws MqError messageIllegal; otherwise busy, so that clients retry here */
  async #call<Call, Result>(group: string, kind: PeerCall<Call, Result>, call: Call): Promise<Result> {
    try {
      return await this.#parts.state.peers.call(group, kind, call, CALL_TIMEOUT_MS)
    } catch (error) {
      if (error instanceof MqError && error.kind === 'messageIllegal') throw error
      throw new MqError('busy', `${group} cannot take part in the transaction now: ${messageOf(error)}`)
    }
  }
}

/** A branch's outcome according to its coordinator's state. An unknown branch counts as aborted. */
export function statusOf(state: TransactionState | undefined, branch: BranchName): BranchOutcome['status'] {
  if (includesBranch(state?.participants ?? [], branch)) return 'open'
  return includesBranch(state?.commits ?? [], branch) ? 'committed' : 'aborted'
}

function includesBranch(branches: readonly BranchName[], { owner, stamp }: BranchName): boolean {
  return branches.some((each) => each.owner === owner && each.stamp === stamp)
}

/** Waits for all calls, and returns the worst failure: a loss, then another `BranchFailure`, then an error. */
async function failureOf(calls: readonly Promise<unknown>[]): Promise<ExtendBranchesResult['failure']> {
  const results = await Promise.allSettled(calls)
  const breaks = results.map((each) => each.status === 'fulfilled' && each.value).filter(isBranchFailure)
  if (breaks.includes('lost')) return 'lost'
  return breaks[0] ?? results.find((each) => each.status === 'rejected')?.reason
}
