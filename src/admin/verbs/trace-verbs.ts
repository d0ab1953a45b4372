import { decodeTraceRecords, type TraceRecord } from '../../protocol/message/trace-record.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { TIME_MAX, windowOf } from '../messages/message-filter.ts'
import { queryMessages } from '../messages/message-lookup.ts'
import { bodyText } from '../messages/message-text.ts'
import { required, textOr, timeOption } from '../option.ts'
import { timeCells } from '../output/rows.ts'
import { type Row, table, type Verb, verb } from '../verb.ts'

const MESSAGES_MAX = 64

const showVerb = verb('trace', 'show', {
  about: 'show what clients have traced about a message',
  empty: ({ id }) => `No client has traced a message with the id or key ${id}.`,
  options: {
    id: required('id', 'unique id or key of the message'),
    topic: textOr(SystemTopic.TRACE, 'topic', 'topic with the traces'),
    from: timeOption('only traces at or after this time'),
    to: timeOption('only traces before this time'),
  },
  positional: ['id'],
  needs:
    'Brokers store traces if traceTopicEnable is on. Clients send them if tracing is enabled: connect({ trace: true }), or setEnableMsgTrace of the Java client.',
  needsCodes: ['topicNotExist', 'notFound'],
  mqadmin: {
    name: 'queryMsgTraceById',
    flags: {
      'i,msgId': 'id',
      't,traceTopic': 'topic',
      'b,beginTimestamp': 'from',
      'e,endTimestamp': 'to',
      'c,maxNum': '',
    },
  },
  api: { changes: false, rows: 'TraceEvent' },
  mcp: {
    about: 'What clients with message trace have reported about one message: its send and its deliveries.',
    paging: 'skip',
  },
  async run({ cluster, clock, warn }, { id, topic, from, to }) {
    const { fromMs = 0, toMs = TIME_MAX } = windowOf({ from, to }, clock.nowMs())
    const { found, failure } = await queryMessages(
      { cluster, warn },
      {
        topic,
        key: id,
        max: MESSAGES_MAX,
        from: fromMs,
        to: toMs,
      },
    )
    const records = found
      .flatMap(({ message }) =>
        decodeTraceRecords(bodyText(message)).map((record) => ({
          record,
          client: `${message.bornHost.ip}:${message.bornHost.port}`,
        })),
      )
      .filter(({ record }) => record.messageId === id || record.keys.split(' ').includes(id))
      .toSorted((one, other) => one.record.timeMs - other.record.timeMs)
    const columns = ['time', 'what', 'group', 'topic', 'client', 'costMs', 'result', 'id']
    const rows = records.map(({ record, client }) => ({
      ...timeCells('time', record.timeMs, clock),
      ...rowOf(record),
      client,
    }))
    return { ...table(rows, columns), failure }
  },
})

export const traceVerbs: readonly Verb[] = [showVerb]

function rowOf(record: TraceRecord): Row {
  const { group, messageId } = record
  const common = { group, id: messageId }
  switch (record.kind) {
    case 'Pub':
      return {
        ...common,
        what: `sent (${record.messageType})`,
        topic: record.topic,
        costMs: record.costMs,
        result: record.isSuccess ? 'ok' : 'failed',
      }
    case 'SubBefore':
      return {
        ...common,
        what: record.retryTimes > 0 ? `handler started, retry ${record.retryTimes}` : 'handler started',
      }
    case 'SubAfter':
      return {
        ...common,
        what: 'handler ended',
        costMs: record.costMs,
        result: record.isSuccess ? 'ok' : 'failed',
      }
  }
}
