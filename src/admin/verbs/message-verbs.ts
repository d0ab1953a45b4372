import { ClientError } from '../../client/client-error.ts'
import { decodeConsumeQueueRange } from '../../protocol/body/consume-queue-data.ts'
import { decodeConsumeResult } from '../../protocol/body/consume-result.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress } from '../cluster/servers.ts'
import { BLOCKED_MESSAGE_TEXT, warnOfBlockedQueues } from '../groups/blocked-queues.ts'
import { assertGroupExists } from '../groups/group-progress.ts'
import { DecodedRows } from '../messages/decoded-rows.ts'
import { findMessages } from '../messages/key-search.ts'
import { TIME_MAX, windowOf, windowOptions } from '../messages/message-filter.ts'
import { findById, findByQueueOffset, warnIfBlocked } from '../messages/message-lookup.ts'
import { listRowFormatter, messageRecord, messageTable } from '../messages/message-text.ts'
import { offsetIdOf } from '../messages/resend/resend.ts'
import { integer, oneOf, optional, required, text } from '../option.ts'
import { countText } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import { type Row, record, table, type Verb, verb } from '../verb.ts'
import { explainVerb } from './explain-verb.ts'
import { sendVerb } from './send-verb.ts'

const COUNT_RANGE = { min: 1, max: 1_000_000 }
const QUEUE_ID_RANGE = { min: 0, max: 65_536 }
const OFFSET_RANGE = { min: 0, max: Number.MAX_SAFE_INTEGER }

const topic = required('topic', 'name of the topic')

const getByIdVerb = verb('message', 'get', {
  about: 'show a message by its unique id or its offset id',
  options: {
    topic: text('topic', 'name of the topic. An offset id needs none'),
    id: optional(required('id', 'unique id, or offset id')),
    consumer: text('clientId', 'let this client consume the message now'),
    group: text('group', 'with --consumer: its group'),
  },
  positional: ['topic', 'id'],
  mqadmin: [
    {
      name: 'queryMsgByUniqueKey',
      flags: {
        't,topic': 'topic',
        'i,msgId': 'id',
        'g,consumerGroup': 'group',
        'd,clientId': 'consumer',
        'a,showAll': '',
        'c,cluster': '',
        's,startTime': '',
        'e,endTime': '',
      },
    },
    {
      name: 'queryMsgById',
      flags: {
        't,topic': 'topic',
        'i,msgId': 'id',
        'g,consumerGroup': 'group',
        'd,clientId': 'consumer',
        's,sendMessage': '',
        'u,unitName': '',
        'f,bodyFormat': '',
        'c,cluster': '',
      },
    },
  ],
  api: {
    changes: false,
    record: 'Message',
    without: ['consumer', 'group'],
    required: { id: 'unique id, or offset id' },
  },
  mcp: { about: 'One message with all its fields, by its id.', isMessage: true },
  async run(context, input) {
    const { cluster, warn } = context
    const { consumer, group } = input
    // If only one positional argument is given, it is the message id, not the topic.
    const [name, id] = input.id === undefined ? [undefined, input.topic] : [input.topic, input.id]
    if (id === undefined) throw new ClientError('invalidParameter', 'Missing id: unique id, or offset id')
    const found = await findById({ cluster, warn }, name, id)
    await warnIfBlocked({ cluster, warn }, [found])
    if (consumer === undefined)
      return record(await new DecodedRows(context).ofTopic(messageRecord(found, context), found.message))
    const { address, message } = found
    const fields = {
      consumerGroup: group,
      clientId: consumer,
      topic: name ?? message.topic,
      msgId: offsetIdOf(message),
    }
    const { body } = await cluster.broker(address, RequestCode.CONSUME_MESSAGE_DIRECTLY, fields)
    const { consumeResult, spentTimeMills, remark } = decodeConsumeResult(body)
    return record({ id, client: consumer, result: consumeResult, tookMs: spentTimeMills, remark })
  },
})

const findByKeyVerb = verb('message', 'find', {
  about: 'find messages by a key or by their tag',
  empty: ({ by, key, topic }) =>
    `No messages of ${topic} have the ${isByTag(by) ? 'tag' : 'key'} ${key} in this time.`,
  options: {
    topic,
    key: required('key', 'one of the keys of the messages, or their tag. A binary key is 0x and its bytes'),
    by: oneOf('key', ['key', 'tag', 'K', 'T'], 'what to search for'),
    ...windowOptions,
    max: integer(64, { min: 1, max: 64 }, 'maximum number of messages per broker'),
  },
  positional: ['topic', 'key'],
  mqadmin: {
    name: 'queryMsgByKey',
    flags: {
      't,topic': 'topic',
      'k,msgKey': 'key',
      'b,beginTimestamp': 'from',
      'e,endTimestamp': 'to',
      'm,maxNum': 'max',
      'c,cluster': '',
      'p,keyType': 'by',
      'l,lastKey': '',
    },
  },
  api: { changes: false, rows: 'Message' },
  mcp: {
    about: 'Finds the messages of a topic that have a key, such as an order number.',
    paging: 'skip',
    keepsMax: true,
  },
  async run(context, input) {
    const { cluster, clock, warn } = context
    const { fromMs = 0, toMs = TIME_MAX } = windowOf(input, clock.nowMs())
    const isTag = isByTag(input.by)
    const { found, failure, isCut } = await findMessages(context, {
      from: fromMs,
      to: toMs,
      topic: input.topic,
      key: input.key,
      max: input.max,
      isTag,
    })
    await warnIfBlocked({ cluster, warn }, found)
    if (isCut) {
      const all = ternmqCommand('message', 'export', input.topic, isTag ? '--tags' : '--key', input.key)
      warn(
        `a broker returns only its newest ${countText(input.max, 'message')}, so there may be more. Choose an earlier time, or get all with ${all}`,
      )
    }
    const [rowOf, decoded] = [listRowFormatter(context), new DecodedRows(context)]
    const rows: Row[] = []
    for (const each of found) rows.push(await decoded.ofTopic(rowOf(each), each.message))
    return { ...messageTable(rows), failure }
  },
})

const getByOffsetVerb = verb('message', 'at', {
  about: 'show the message at an offset of a queue',
  options: {
    topic,
    broker: required('broker', 'name of the broker'),
    queue: integer(0, QUEUE_ID_RANGE, 'id of the queue'),
    offset: integer(0, OFFSET_RANGE, 'offset in the queue'),
  },
  positional: ['topic', 'broker', 'queue', 'offset'],
  mqadmin: {
    name: 'queryMsgByOffset',
    flags: {
      't,topic': 'topic',
      'b,brokerName': 'broker',
      'i,queueId': 'queue',
      'o,offset': 'offset',
      'f,bodyFormat': '',
      'r,routeTopic': '',
    },
  },
  api: { changes: false, record: 'Message' },
  mcp: { about: 'One message with all its fields, by broker, queue and offset.', isMessage: true },
  async run(context, input) {
    const found = await findByQueueOffset(context, input)
    if (found.hold) warnOfBlockedQueues(context, [found.hold], BLOCKED_MESSAGE_TEXT)
    return record(await new DecodedRows(context).ofTopic(messageRecord(found, context), found.message))
  },
})

const queueEntriesVerb = verb('message', 'entries', {
  about: 'show the entries of a consume queue',
  empty: 'No entries from this index on.',
  options: {
    topic,
    broker: text('broker', 'name of the broker, or host:port'),
    queue: integer(0, QUEUE_ID_RANGE, 'id of the queue'),
    index: integer(0, OFFSET_RANGE, 'index of the first entry'),
    count: integer(10, { min: 1, max: 10_000 }, 'entries'),
    group: text('group', 'show whether the filter of this group accepts them'),
  },
  positional: ['topic'],
  mqadmin: {
    name: 'queryCq',
    flags: {
      't,topic': 'topic',
      'q,queue': 'queue',
      'i,index': 'index',
      'c,count': 'count',
      'b,broker': 'broker',
      'g,consumer': 'group',
    },
  },
  async run({ cluster }, input) {
    const brokers = await (input.broker === undefined
      ? cluster.readableBrokersOf(input.topic)
      : cluster.readableBrokers({ broker: input.broker }))
    const [{ address }] = brokers as [BrokerAddress]
    const { body } = await cluster.broker(address, RequestCode.QUERY_CONSUME_QUEUE, {
      topic: input.topic,
      queueId: input.queue,
      index: input.index,
      count: input.count,
      consumerGroup: input.group,
    })
    const range = decodeConsumeQueueRange(body)
    const isEmpty = range.maxQueueIndex <= range.minQueueIndex
    // Show filter results only if the group has a subscription: otherwise brokers report all entries as filtered.
    const hasFilter = input.group !== undefined && range.subscriptionData !== undefined
    if (input.group !== undefined && !hasFilter)
      await assertGroupExists(cluster, input.group, { broker: input.broker })
    const notes = [
      ...(isEmpty ? [] : [`The queue has the entries ${range.minQueueIndex} to ${range.maxQueueIndex - 1}.`]),
      ...(input.group === undefined || hasFilter
        ? []
        : [`Group ${input.group} has no subscription to ${input.topic}, so there is no filter to apply.`]),
    ]
    const rows = table(
      range.queueData.map(({ physicOffset, physicSize, tagsCode, eval: passes }, i) => ({
        index: input.index + i,
        physicOffset,
        physicSize,
        tagsCode: String(tagsCode),
        ...(hasFilter && { passes }),
      })),
      ['index', 'physicOffset', 'physicSize', 'tagsCode', ...(hasFilter ? ['passes'] : [])],
      notes,
    )
    return isEmpty ? { ...rows, empty: 'The queue has no entries.' } : rows
  },
})

const probeVerb = verb('message', 'probe', {
  about: 'measure the send latency of each queue with test messages, which consumers of the topic get too',
  options: {
    topic,
    count: integer(10, COUNT_RANGE, 'messages'),
    size: integer(128, { min: 1, max: 4_194_304, unit: 'bytes' }, 'bytes per message'),
  },
  positional: ['topic'],
  mqadmin: [
    { name: 'checkMsgSendRT', flags: { 't,topic': 'topic', 'a,amount': 'count', 's,size': 'size' } },
    {
      name: 'sendMsgStatus',
      flags: { 'b,brokerName': 'topic', 's,messageSize': 'size', 'c,count': 'count' },
    },
  ],
  async run({ cluster, clock }, { topic: name, count, size }) {
    if (name.includes(':'))
      throw new ClientError(
        'invalidParameter',
        `${name} is an address. Give the name of a topic. For mqadmin sendMsgStatus, -b is the name of a broker, such as broker-a.`,
      )
    const producer = cluster.client.producer({ group: 'ternmq-probe', retries: 0 })
    const rows: Row[] = []
    for (let i = 0; i < count; i++) {
      const beganMs = clock.monoMs()
      const { queue, status } = await producer.send(
        { topic: name, body: Buffer.alloc(size, 0x61) },
        { queueIndex: i },
      )
      const tookMs = Math.round((clock.monoMs() - beganMs) * 1000) / 1000
      rows.push({ broker: queue.brokerName, queue: queue.queueId, status, tookMs })
    }
    const average = rows.reduce((sum, row) => sum + Number(row.tookMs), 0) / Math.max(rows.length, 1)
    const failed = rows.filter(({ status }) => status !== 'SEND_OK').length
    return {
      ...table(rows, ['broker', 'queue', 'status', 'tookMs'], `average ${average.toFixed(3)} ms`),
      failure: failed > 0 ? `${failed} of ${rows.length} sends did not end with SEND_OK` : undefined,
    }
  },
})

export const messageVerbs: readonly Verb[] = [
  sendVerb,
  getByIdVerb,
  findByKeyVerb,
  getByOffsetVerb,
  explainVerb,
  queueEntriesVerb,
  probeVerb,
]

/** Whether `--by` selects a search by tag. mqadmin writes T for tag and K for key. */
function isByTag(by: string): boolean {
  return by === 'tag' || by === 'T'
}
