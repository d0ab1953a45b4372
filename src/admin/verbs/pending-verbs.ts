import {
  decodeDelayCounts,
  decodePendingDelays,
  decodePendingTransactions,
  PENDING_COUNT_MAX,
  type PendingList,
} from '../../protocol/body/pending-messages.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { askAll } from '../cluster/ask-all.ts'
import type { Fields } from '../cluster/cluster.ts'
import { integer, text } from '../option.ts'
import { timeCells } from '../output/rows.ts'
import { table, type Verb, type VerbContext, verb } from '../verb.ts'

const needs = 'Only brokers of TernMQ list their pending messages.'

const max = integer(100, { min: 1, max: PENDING_COUNT_MAX }, 'maximum number of messages')

const list = verb('delay', 'list', {
  about: 'list delayed messages that are not due yet, the next ones first',
  empty: 'No pending delayed messages were found.',
  needs,
  options: { topic: text('topic', 'only messages for this topic'), max },
  async run(context, { topic, max: maxNum }) {
    const request = { code: RequestCode.TERN_LIST_DELAYS, fields: { topic, maxNum }, what: 'timers' }
    const rows = (await entriesOf(context, request, decodePendingDelays))
      .sort((one, other) => one.dueMs - other.dueMs)
      .slice(0, maxNum)
      .map(({ dueMs, storedMs, ...entry }) => ({
        ...entry,
        ...timeCells('due', dueMs, context.clock),
        ...timeCells('stored', storedMs, context.clock),
      }))
    const columns = ['broker', 'topic', 'id', 'tag', 'keys', 'due', 'stored', 'kind']
    return { ...table(rows, columns), spare: ['stored', 'id', 'broker', 'tag', 'kind'] }
  },
})

const summary = verb('delay', 'summary', {
  about: 'count the pending messages of each delay level, and the timers of each topic',
  empty: 'No delayed messages are pending.',
  needs,
  options: {},
  async run(context) {
    const request = { code: RequestCode.TERN_COUNT_DELAYS, fields: {}, what: 'timers' }
    const rows = (await entriesOf(context, request, decodeDelayCounts))
      .sort((one, other) => other.pending - one.pending)
      .map(({ nextDueMs, ...entry }) => ({
        ...entry,
        ...timeCells('nextDue', nextDueMs ?? 0, context.clock),
      }))
    return table(rows, ['broker', 'kind', 'level', 'topic', 'pending', 'nextDue'])
  },
})

const pending = verb('transaction', 'pending', {
  about: 'list transactional messages that wait for their producer, the oldest first',
  empty: 'No transactions are pending.',
  needs,
  options: { group: text('group', 'only this producer group'), max },
  async run(context, { group, max: maxNum }) {
    const request = {
      code: RequestCode.TERN_LIST_TRANSACTIONS,
      fields: { group, maxNum },
      what: 'transactions',
    }
    const rows = (await entriesOf(context, request, decodePendingTransactions))
      .sort((one, other) => one.storedMs - other.storedMs)
      .slice(0, maxNum)
      .map(({ storedMs, ageMs, ...entry }) => ({
        ...entry,
        ...timeCells('stored', storedMs, context.clock),
        ageSeconds: Math.floor(ageMs / 1000),
      }))
    const columns = ['broker', 'topic', 'group', 'id', 'keys', 'stored', 'ageSeconds', 'checks']
    return { ...table(rows, columns), spare: ['stored', 'id', 'broker'] }
  },
})

/** Verbs about messages that consumers cannot get yet. */
export const pendingVerbs: readonly Verb[] = [list, summary, pending]

/**
 * The entries of all brokers. Warns about those that do not list all.
 * @param request `what`: the entries that a slave lacks
 * @throws ClientError if no broker lists any
 */
async function entriesOf<Entry>(
  context: VerbContext,
  { code, fields, what }: { readonly code: number; readonly fields: Fields; readonly what: string },
  decode: (body: Buffer) => PendingList<Entry>,
): Promise<(Entry & { readonly broker: string })[]> {
  const { cluster, warn } = context
  const found = await askAll(context, await cluster.readable(), async ({ address, brokerName }) => {
    const { entries, isPartial, isSlave } = decode((await cluster.broker(address, code, fields)).body)
    if (isSlave) warn(`the ${what} of ${brokerName} are left out: only its master knows them`)
    if (isPartial)
      warn(`${brokerName} has searched only a part of its pending messages, so some may be missing`)
    return entries
  })
  return found.map(({ item, server }) => ({ broker: server.brokerName, ...item }))
}
