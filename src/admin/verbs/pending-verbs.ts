import {
  decodeDelayCounts,
  decodePendingDelays,
  decodePendingTransactions,
  PENDING_COUNT_MAX,
  type PendingList,
} from '../../protocol/body/pending-messages.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { mergeListsOfServers } from '../cluster/ask-all.ts'
import type { Fields } from '../cluster/cluster.ts'
import { CONSUMERS_WAIT_TEXT, stillLoadingWarning } from '../groups/blocked-queues.ts'
import { kafkaTransactionsAt } from '../groups/kafka-transactions.ts'
import { integer, text } from '../option.ts'
import { timeCells } from '../output/rows.ts'
import { type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'

type RequestContext = Pick<VerbContext, 'cluster' | 'warn'>

const requirementHint = 'Only TernMQ brokers list their pending messages.'

const KAFKA_TRANSACTION_NOTE = [
  `A Kafka transaction holds up its queue from its offset on. ${CONSUMERS_WAIT_TEXT}`,
  'Its group is its transactional id. The broker aborts it at its timeout. To abort it now, use kafka-transactions.sh forceTerminateTransaction.',
]

const maxOption = integer(100, { min: 1, max: PENDING_COUNT_MAX }, 'maximum number of messages')

const list = verb('delay', 'list', {
  about: 'list delayed messages that are not due yet, the next ones first',
  empty: 'No pending delayed messages were found.',
  needs: requirementHint,
  options: { topic: text('topic', 'only messages for this topic'), max: maxOption },
  api: { changes: false, rows: 'Delay' },
  mcp: { about: 'Delayed and timer messages that are not due yet, those due first.', paging: 'skip' },
  async run(context, { topic, max: maxNum }) {
    const request = { code: RequestCode.TERN_LIST_DELAYS, fields: { topic, maxNum }, what: 'timers' }
    const rows = (await listPendingEntries(context, request, decodePendingDelays))
      .sort((one, other) => one.dueMs - other.dueMs)
      .slice(0, maxNum)
      .map(({ dueMs, storedMs, ...entry }) => ({
        ...entry,
        ...timeCells('due', dueMs, context.clock),
        ...timeCells('stored', storedMs, context.clock),
      }))
    const columns = [
      'broker',
      'topic',
      ...exchangeColumns(rows),
      'id',
      'tag',
      'keys',
      'due',
      'stored',
      'kind',
    ]
    return { ...table(rows, columns), spare: ['stored', 'id', 'broker', 'tag', 'kind'] }
  },
})

const summary = verb('delay', 'summary', {
  about: 'count the pending messages of each delay level, and the timers of each topic',
  empty: 'No delayed messages are pending.',
  needs: requirementHint,
  options: {},
  api: { changes: false, rows: 'DelayCount' },
  async run(context) {
    const request = { code: RequestCode.TERN_COUNT_DELAYS, fields: {}, what: 'timers' }
    const rows = (await listPendingEntries(context, request, decodeDelayCounts))
      .sort((one, other) => other.pending - one.pending)
      .map(({ nextDueMs, ...entry }) => ({
        ...entry,
        ...timeCells('nextDue', nextDueMs ?? 0, context.clock),
      }))
    return table(rows, ['broker', 'kind', 'level', 'topic', ...exchangeColumns(rows), 'pending', 'nextDue'])
  },
})

function exchangeColumns(rows: readonly Row[]): string[] {
  return rows.some(({ exchange }) => exchange !== undefined) ? ['vhost', 'exchange'] : []
}

const pending = verb('transaction', 'pending', {
  about:
    'list transactional messages that wait for their producer, and open Kafka transactions, the oldest first',
  empty: 'No transactions are pending.',
  needs: requirementHint,
  options: { group: text('group', 'only this producer group, or Kafka transactional id'), max: maxOption },
  api: { changes: false, rows: 'PendingTransaction' },
  mcp: {
    about:
      'Transactional messages whose producer has neither committed nor rolled back, and open Kafka transactions, which hold up the consumers of their queues.',
    paging: 'skip',
  },
  async run(outer, { group, max: maxNum }) {
    // Deduplicate warnings, because a broker that is down fails both the RocketMQ and the Kafka request.
    const warnings = new Set<string>()
    const context = { cluster: outer.cluster, warn: (text: string) => void warnings.add(text) }
    const request = {
      code: RequestCode.TERN_LIST_TRANSACTIONS,
      fields: { group, maxNum },
      what: 'transactions',
    }
    const halves = await listPendingEntries(context, request, decodePendingTransactions)
    const rows = [
      ...halves.map((half) => ({ ...half, kind: 'rocketmq' })),
      ...(await listKafkaTransactions(context, request.fields)),
    ]
      .sort((one, other) => one.storedMs - other.storedMs)
      .slice(0, maxNum)
      .map(({ storedMs, ageMs, ...entry }) => ({
        ...entry,
        ...timeCells('stored', storedMs, outer.clock),
        ageSeconds: Math.floor(ageMs / 1000),
      }))
    for (const text of warnings) outer.warn(text)
    const columns = ['broker', 'topic', 'group', 'id', 'keys', 'stored', 'ageSeconds', 'checks']
    const spare = ['stored', 'id', 'broker']
    if (rows.every(({ kind }) => kind !== 'kafka')) return { ...table(rows, columns), spare }
    const ofHalves = halves.length > 0 ? ['id', 'keys', 'checks'] : []
    const both = [
      'kind',
      'broker',
      'topic',
      'queue',
      'offset',
      'held',
      'group',
      'stored',
      'ageSeconds',
      'timeoutSeconds',
    ]
    return {
      ...table(rows, [...both, ...ofHalves], KAFKA_TRANSACTION_NOTE),
      spare: [...spare, 'keys', 'timeoutSeconds'],
    }
  },
})

/** The commands for messages that consumers cannot get yet: delayed messages and open transactions. */
export const pendingVerbs: readonly Verb[] = [list, summary, pending]

/** Lists the open Kafka transactions of all brokers, in the same row format as RocketMQ's half messages. */
async function listKafkaTransactions(
  { cluster, warn }: RequestContext,
  fields: Fields,
): Promise<(Row & { readonly kind: string; readonly storedMs: number; readonly ageMs: number })[]> {
  const found = await mergeListsOfServers(
    { warn },
    await cluster.readableBrokers(),
    async ({ address, brokerName }) => {
      const { entries, isLoading } = await kafkaTransactionsAt(cluster, address, fields)
      if (isLoading) warn(stillLoadingWarning(brokerName))
      return entries
    },
  )
  return found.map(({ item, server }) => {
    const { ageMs, maxOffset, offset, queueId, storedMs, timeoutMs, topic, transactionalId = '' } = item
    return {
      ...{ broker: server.brokerName, topic, id: '', tag: '', keys: '', group: transactionalId, checks: 0 },
      ...{ kind: 'kafka', queue: queueId, offset, held: maxOffset - offset, storedMs, ageMs },
      timeoutSeconds: timeoutMs && Math.ceil(timeoutMs / 1000),
    }
  })
}

/**
 * Lists the pending entries of all brokers, and warns about incomplete lists.
 * @param request `what` names the entries, for the warning about a slave
 * @throws ClientError if no broker returns a list
 */
async function listPendingEntries<Entry>(
  context: RequestContext,
  { code, fields, what }: { readonly code: number; readonly fields: Fields; readonly what: string },
  decode: (body: Buffer) => PendingList<Entry>,
): Promise<(Entry & { readonly broker: string })[]> {
  const { cluster, warn } = context
  const found = await mergeListsOfServers(
    context,
    await cluster.readableBrokers(),
    async ({ address, brokerName }) => {
      const { entries, isPartial, isSlave } = decode((await cluster.broker(address, code, fields)).body)
      if (isSlave) warn(`the ${what} of ${brokerName} are left out: only its master knows them`)
      const doubt =
        code === RequestCode.TERN_COUNT_DELAYS ? 'deleted ones may be counted' : 'some may be missing'
      if (isPartial) warn(`${brokerName} has searched only a part of its pending messages, so ${doubt}`)
      return entries
    },
  )
  return found.map(({ item, server }) => ({ broker: server.brokerName, ...item }))
}
