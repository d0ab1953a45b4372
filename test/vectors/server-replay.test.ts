import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeConsumerList } from '#ternmq/protocol/body/consumer-list.ts'
import {
  decodeCommand,
  encodeCommand,
  type RemotingCommand,
} from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode, requestCodeName } from '#ternmq/protocol/frame/request-code.ts'
import { decodeMessages } from '#ternmq/protocol/message/message-codec.ts'
import { parseProperties, propertiesText } from '#ternmq/protocol/message/message-properties.ts'
import { isDlqTopic, isRetryTopic } from '#ternmq/protocol/model/names.ts'
import { AdminReplay } from './admin-replay.ts'
import { shapeOf } from './body-shape.ts'
import { BROKERS_OWN, clientExchanges, type Exchange, type Queue, ServerReplay } from './server-replay.ts'

/**
 * A captured request that is sent again, with the captured response, which describes the state of
 * the broker.
 */
interface CapturedRequest {
  readonly replay: ServerReplay
  readonly fields: Readonly<Record<string, string>>
  /** Fields of the captured response. */
  readonly responseFields: Readonly<Record<string, string>>
  readonly response: Exchange['response']
  readonly body: Buffer
}

/** Fields to send instead of the captured ones, for requests with offsets or names of this run. */
type Prepared = Readonly<Record<string, string>> | undefined

const queueOf = ({ topic = '', queueId = '0' }: Readonly<Record<string, string>>): Queue => {
  return { topic, queueId: Number(queueId) }
}

/** Creates the state that the captured response describes, by request code. */
const preparations: Readonly<Record<number, (captured: CapturedRequest) => Prepared | Promise<Prepared>>> = {
  [RequestCode.SEND_MESSAGE]: async (captured) => {
    const { properties = '' } = captured.fields
    await sendable(captured, { ...queueOf(captured.fields), properties })
    return { ...captured.fields, properties: later(properties) }
  },
  [RequestCode.SEND_MESSAGE_V2]: (captured) => sendableV2(captured),
  [RequestCode.SEND_BATCH_MESSAGE]: (captured) => sendableV2(captured),
  [RequestCode.PULL_MESSAGE]: pullable,
  [RequestCode.LITE_PULL_MESSAGE]: pullable,
  [RequestCode.QUERY_CONSUMER_OFFSET]: async ({ responseFields, fields, replay, response }) => {
    const [group, queue] = [fields.consumerGroup ?? '', queueOf(fields)]
    replay.group(group)
    const { offsets } = replay.broker
    if (response.decoded.code !== 0) {
      replay.topic(queue.topic)
      offsets.forget(group, queue.topic, queue.queueId)
      return undefined
    }
    const offset = Number(responseFields.offset)
    await replay.fill(queue, Math.max(1, offset))
    // for a new queue without a committed offset the response is 0 too
    if (offset > 0) offsets.of(group, queue.topic).commit(queue.queueId, offset)
    else offsets.forget(group, queue.topic, queue.queueId)
    return undefined
  },
  [RequestCode.UPDATE_CONSUMER_OFFSET]: async ({ fields, replay, response }) => {
    if (response.decoded.code === 0) replay.group(fields.consumerGroup ?? '')
    await replay.fill(queueOf(fields), Number(fields.commitOffset))
    return undefined
  },
  [RequestCode.GET_MAX_OFFSET]: async ({ responseFields, fields, replay }) => {
    await replay.fill(queueOf(fields), Number(responseFields.offset))
    return undefined
  },
  [RequestCode.GET_MIN_OFFSET]: ({ fields, replay }) => {
    replay.topic(fields.topic ?? '')
    return undefined
  },
  [RequestCode.GET_EARLIEST_MSG_STORETIME]: async ({ fields, replay }) => {
    await replay.fill(queueOf(fields), 1)
    return undefined
  },
  // uses a topic of its own, because the messages of this run have nearly the same time
  [RequestCode.SEARCH_OFFSET_BY_TIMESTAMP]: async ({ responseFields, fields, replay }) => {
    const topic = `${fields.topic}_${responseFields.offset}`
    const queue = queueOf({ ...fields, topic })
    await replay.fill(queue, Number(responseFields.offset))
    const timestamp = await replay.nextMillisecond()
    await replay.fill(queue, Number(responseFields.offset) + 1)
    return { ...fields, topic, timestamp: String(timestamp) }
  },
  [RequestCode.GET_CONSUMER_LIST_BY_GROUP]: ({ fields, replay, response }) => {
    const group = fields.consumerGroup ?? ''
    const ids = response.decoded.code === 0 ? decodeConsumerList(response.body) : []
    replay.connect(ids.map((clientId) => ({ clientId, group })))
    return undefined
  },
  [RequestCode.LOCK_BATCH_MQ]: lockable,
  [RequestCode.UNLOCK_BATCH_MQ]: lockable,
}

/**
 * Delayed and transactional messages are stored in another topic first. The captured offset is the
 * one in that topic.
 */
function isDiverted(properties: string): boolean {
  const names = [...parseProperties(properties).keys()]
  return names.some((name) => name === 'DELAY' || name === 'TRAN_MSG' || name.startsWith('TIMER_'))
}

/** Fills the queue up to the offset at which the message was stored. */
async function sendable(
  { responseFields, replay }: CapturedRequest,
  { topic, queueId, properties }: Queue & { readonly properties: string },
): Promise<void> {
  const [first = '0'] = (responseFields.queueOffset ?? '').split(',')
  // the first message creates the topic
  if (first !== '0' && !isDiverted(properties)) await replay.fill({ topic, queueId }, Number(first))
}

async function sendableV2(captured: CapturedRequest): Promise<Prepared> {
  const { b: topic = '', e, i = '' } = captured.fields
  await sendable(captured, { topic, queueId: Number(e), properties: i })
  return { ...captured.fields, i: later(i) }
}

/**
 * Returns the properties with a delivery time that is an hour away, so that the message is not
 * delivered during this run.
 */
function later(text: string): string {
  const properties = parseProperties(text)
  const laterValues = {
    TIMER_DELAY_SEC: '3600',
    TIMER_DELIVER_MS: String(Date.now() + 3_600_000),
    DELAY: '18',
  }
  for (const [name, value] of Object.entries(laterValues))
    if (properties.has(name)) properties.set(name, value)
  return propertiesText(properties)
}

async function pullable({ responseFields, fields, replay, response }: CapturedRequest): Promise<Prepared> {
  const [group, queue] = [fields.consumerGroup ?? '', queueOf(fields)]
  replay.group(group)
  await replay.fill(queue, Number(responseFields.maxOffset ?? fields.queueOffset))
  const [sysFlag, subVersion] = [Number(fields.sysFlag), BigInt(fields.subVersion ?? 0)]
  const isOld = response.decoded.code === 25
  const hasSubscription = (sysFlag & 4) !== 0
  const { topic } = queue
  replay.connect(
    hasSubscription ? [] : [{ clientId: 'puller', group, topic, subVersion: subVersion - (isOld ? 1n : 0n) }],
  )
  if (response.decoded.remark === 'OFFSET_RESET')
    replay.broker.offsets.reset(group, topic, queue.queueId, Number(responseFields.nextBeginOffset))
  // without long polling, because the final response was captured
  return { ...fields, sysFlag: String(sysFlag & ~2) }
}

function lockable({ body, replay }: CapturedRequest): Prepared {
  const { consumerGroup, mqSet } = JSON.parse(body.toString()) as { consumerGroup: string; mqSet: Queue[] }
  replay.group(consumerGroup)
  for (const { topic, queueId } of mqSet) replay.topic(topic, queueId + 1)
  return undefined
}

/** Response fields that have the same value on every broker in the same state. */
const DECIDED = new Set([
  ...['queueId', 'TRACE_ON', 'MSG_REGION', 'transactionId', 'offset', 'suggestWhichBrokerId', 'groupSysFlag'],
  ...['nextBeginOffset', 'maxOffset', 'minOffset', 'topicSysFlag', 'IS_SUPPORT_HEART_BEAT_V2'],
])

/** Request codes that are replayed by other tests or not at all, with the reason. */
const excluded: Readonly<Record<number, string>> = {
  [RequestCode.END_TRANSACTION]: 'transaction-replay.test.ts',
  [RequestCode.SEND_REPLY_MESSAGE_V2]: 'reply-replay.test.ts',
  [RequestCode.QUERY_ASSIGNMENT]: 'pop-replay.test.ts',
  [RequestCode.SET_MESSAGE_REQUEST_MODE]: 'pop-replay.test.ts',
  [RequestCode.GET_ALL_MESSAGE_REQUEST_MODE]: 'pop-replay.test.ts',
  [RequestCode.POP_MESSAGE]: 'pop-replay.test.ts',
  [RequestCode.ACK_MESSAGE]: 'pop-replay.test.ts',
  [RequestCode.CHANGE_MESSAGE_INVISIBLETIME]: 'pop-replay.test.ts',
}

/**
 * The lower 16 bits of POP_MESSAGE, as in a binary header. TernMQ supports it, RocketMQ does not.
 */
const POP_IN_BINARY = 3442

function comparable(fields: Readonly<Record<string, string>>): unknown[] {
  return Object.entries(fields)
    .map(([name, value]) => (DECIDED.has(name) ? [name, value] : [name]))
    .sort()
}

/** The properties that TernMQ adds to a message that is sent to this topic, and RocketMQ does not. */
function addedIn(topic: string): string[] {
  if (isRetryTopic(topic)) return ['TERN_RETRY_GROUP', 'TERN_RETRY_DETACHED']
  return isDlqTopic(topic) ? ['TERN_DLQ_CAUSE'] : []
}

function messagesOf(body: Buffer): unknown[] {
  return decodeMessages(body).map(({ body: bytes, flag, properties, queueId, queueOffset, topic }) => {
    const names = [...properties.keys()].filter(
      (name) => !BROKERS_OWN.has(name) && !addedIn(topic).includes(name),
    )
    return { topic, queueId, queueOffset, flag, body: bytes.toString('hex'), names: names.sort() }
  })
}

function checkBody(ours: RemotingCommand, { decoded, body }: Exchange['response']): void {
  assert.equal(ours.body.length > 0, body.length > 0, 'presence of a body')
  if (decoded.bodyMessages) assert.deepEqual(messagesOf(ours.body), messagesOf(body))
  else if (body.length > 0) assert.deepEqual(shapeOf(ours.body), shapeOf(body))
}

async function check(replay: ServerReplay, { request, response }: Exchange): Promise<void> {
  const command = decodeCommand(request.frame)
  const { decoded } = response
  const responseFields = decoded.extFields ?? {}
  const { extFields: fields, body } = command
  const captured = { replay, fields, responseFields, response, body }
  const extFields = await preparations[command.code]?.(captured)
  const type = request.frame[4]
  const frame = extFields ? encodeCommand({ ...command, extFields }, type) : request.frame
  const reply = await replay.request(frame)
  assert.equal(reply.code, decoded.code, reply.remark)
  assert.deepEqual(comparable(reply.extFields), comparable(responseFields))
  if (!isDiverted(fields.i ?? fields.properties ?? ''))
    assert.equal(reply.extFields.queueOffset, responseFields.queueOffset)
  checkBody(reply, response)
}

describe('captured requests of clients to a running broker', () => {
  const all = clientExchanges()

  it('get the responses of RocketMQ', { timeout: 120_000 }, async (t) => {
    const replay = await ServerReplay.start(t)
    const failed: string[] = []
    let count = 0
    for (const exchange of all) {
      const { code } = decodeCommand(exchange.request.frame)
      if (!(code in preparations) && !plain.has(code)) continue
      count++
      const name = `${exchange.request.name} #${exchange.request.pair}`
      await check(replay, exchange).catch((error: Error) => failed.push(`${name}: ${error.message}`))
    }
    assert.ok(count >= 120, `${count} exchanges`)
    assert.deepEqual(failed, [])
  })

  it('are all replayed, or excluded for a reason', () => {
    const { codes } = AdminReplay
    const unknown = all
      .map(({ request }) => decodeCommand(request.frame).code)
      .filter((code) => !(code in preparations) && !plain.has(code) && !(code in excluded))
      .filter((code) => !codes.has(code) && code !== POP_IN_BINARY)
    assert.deepEqual([...new Set(unknown)].map(requestCodeName), [])
  })
})

/** Request codes that need no prepared state. */
const plain: ReadonlySet<number> = new Set([
  ...[RequestCode.HEART_BEAT, RequestCode.UNREGISTER_CLIENT, RequestCode.CHECK_CLIENT_CONFIG],
])
