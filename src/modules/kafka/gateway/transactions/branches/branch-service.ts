import type { Scope } from '../../../../../base/scope.ts'
import { hasUnconfirmedBranches, type TransactionState } from '../../../model/transaction-state.ts'
import type { LeaderParts } from '../../kafka-parts.ts'
import {
  ASK_OUTCOME,
  CALL_TIMEOUT_MS,
  END,
  END_DURABLY,
  EXTEND,
  type ExtendBranchResult,
  isBranchFailure,
  PREPARE,
  PREPARE_DURABLY,
  type Vote,
} from './branch-calls.ts'
import { Branches } from './branches.ts'
import { participantsOf } from './participants.ts'
import { RetryTimers } from './retry-timers.ts'
import { TransactionSlotState } from './transaction-slot-state.ts'

/** After this time without progress, a commit is resent, and a prepared branch asks for its outcome. */
const REPEAT_MS = 1000

/** How often an open branch that is not prepared asks its coordinator for the outcome. */
const ASK_MS = 5000

/** Runs two-phase commit for transactions that span broker groups, even at a broker without a Kafka port. */
export function serveBranches(parts: LeaderParts, scope: Scope): void {
  const { peers, producerTransactions: transactions, slots } = parts.state
  const branches = new Branches(parts)
  const participants = participantsOf(parts)
  const asking = new RetryTimers(scope, parts.log, 'a Kafka transaction waits for its coordinator', (id) =>
    branches.askOutcome(id),
  )
  const settling = new RetryTimers(
    scope,
    parts.log,
    'the end of a Kafka transaction waits for one of its groups',
    (id) => participants.resendOutcomes(id),
  )
  const watch = (state: TransactionState): void => {
    const { branch, id, status } = state
    const askMs = branch?.isPrepared ? REPEAT_MS : ASK_MS
    asking.set(id, branch && status === 'open' ? askMs : undefined)
    settling.set(id, state.isCommitting || hasUnconfirmedBranches(state) ? REPEAT_MS : undefined)
  }
  parts.broker.history.useEpochs()
  for (const state of transactions.all.values()) watch(state)
  transactions.onStored = (state, before) => {
    watch(state)
    // Start completing the commit now, so that it runs before the producer's next request.
    if (state.isCommitting && !before?.isCommitting)
      void settling.attempt(state.id, participants.complete(state.id))
    if (before?.participants.length && state.status !== 'open')
      participants.sendDecision(state, before.participants)
  }
  slots.addSlotState(new TransactionSlotState(parts))
  // These calls skip the general Raft commit wait, because they wait for their own records.
  const atOnce = { awaitsCommit: false }
  // Confirm leadership before reporting a failure: a deposed leader lacks its successor's branches.
  const confirmLoss = async <Result extends ExtendBranchResult | Vote>(answer: Result): Promise<Result> => {
    if (isBranchFailure(answer.result)) await peers.confirmLeadership(CALL_TIMEOUT_MS)
    return answer
  }
  const stops = [
    peers.serve(EXTEND, (call) => branches.extend(call).then(confirmLoss), atOnce),
    peers.serve(PREPARE, (call) => branches.prepare(call, false).then(confirmLoss), atOnce),
    peers.serve(PREPARE_DURABLY, (call) => branches.prepare(call, true)),
    peers.serve(END, (outcome) => branches.end(outcome).then(() => ({})), atOnce),
    peers.serve(END_DURABLY, (outcome) => branches.endDurably(outcome).then(() => ({}))),
    peers.serve(ASK_OUTCOME, ({ id, ...branch }) => participants.outcomeFor(id, branch)),
  ]
  for (const stop of stops) scope.onClose(stop)
}
