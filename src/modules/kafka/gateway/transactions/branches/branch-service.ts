import type { Scope } from '../../../../../base/scope.ts'
import { isUnsettled, type TransactionState } from '../../../model/transaction-state.ts'
import type { LeaderParts } from '../../kafka-parts.ts'
import {
  ASK,
  CALL_MS,
  END,
  EXTEND,
  type Extended,
  isBreak,
  PREPARE,
  SECURE,
  SETTLE,
  type Vote,
} from './branch-calls.ts'
import { Branches } from './branches.ts'
import { participantsOf } from './participants.ts'
import { Reminders } from './reminders.ts'
import { TransactionCargo } from './transaction-cargo.ts'

/** After this time without a change, a commit is repeated, and a prepared branch asks for its outcome. */
const REPEAT_MS = 1000

/** Interval at which other open branches ask. */
const ASK_MS = 5000

/** Ends transactions that span groups, also at a broker whose Kafka port is off. */
export function serveBranches(parts: LeaderParts, scope: Scope): void {
  const { peers, producerTransactions: transactions, slots } = parts.state
  const branches = new Branches(parts)
  const participants = participantsOf(parts)
  const asking = new Reminders(scope, parts.log, 'a Kafka transaction waits for its coordinator', (id) =>
    branches.ask(id),
  )
  const settling = new Reminders(
    scope,
    parts.log,
    'the end of a Kafka transaction waits for one of its groups',
    (id) => participants.settle(id),
  )
  const watch = (state: TransactionState): void => {
    const { branch, id, status } = state
    const askMs = branch?.isPrepared ? REPEAT_MS : ASK_MS
    asking.set(id, branch && status === 'open' ? askMs : undefined)
    settling.set(id, state.isCommitting || isUnsettled(state) ? REPEAT_MS : undefined)
  }
  parts.broker.history.useEpochs()
  for (const state of transactions.all.values()) watch(state)
  transactions.onStored = (state, before) => {
    watch(state)
    // ahead of the producer's next request
    if (state.isCommitting && !before?.isCommitting)
      void settling.attempt(state.id, participants.complete(state.id))
    if (before?.participants.length && state.status !== 'open') participants.tell(state, before.participants)
  }
  slots.addCargo(new TransactionCargo(parts))
  // these wait for their own records
  const atOnce = { awaitsCommit: false }
  // a former leader lacks the branches of its successor, and must not abort their transactions
  const confirmLoss = async <Result extends Extended | Vote>(answer: Result): Promise<Result> => {
    if (isBreak(answer.result)) await peers.confirmLeadership(CALL_MS)
    return answer
  }
  const stops = [
    peers.serve(EXTEND, (call) => branches.extend(call).then(confirmLoss), atOnce),
    peers.serve(PREPARE, (call) => branches.prepare(call, false).then(confirmLoss), atOnce),
    peers.serve(SECURE, (call) => branches.prepare(call, true)),
    peers.serve(END, (outcome) => branches.end(outcome).then(() => ({})), atOnce),
    peers.serve(SETTLE, (outcome) => branches.settle(outcome).then(() => ({}))),
    peers.serve(ASK, ({ id, ...branch }) => participants.answer(id, branch)),
  ]
  for (const stop of stops) scope.onClose(stop)
}
