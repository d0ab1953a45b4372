import { isUtf8 } from 'node:buffer'
import { MqError } from '../../../../../base/errors.ts'
import { ConnectionCharge, DELIVERY_BYTES, outOfMemoryText } from '../../../../../base/heap-budget.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import { USER_FILE_BYTES_MAX } from '../../../../../base/written/text.ts'
import type { Queue } from '../../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../../broker/queues/model/queue-message.ts'
import type { Delivery } from '../../../../../broker/queues/model/receiver.ts'
import { publishOne } from '../../../model/access/vhost-publish.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import { REFUSED, ROUTED, syncNeedOf } from '../../../model/types/outcome.ts'
import { objectAt } from '../items/json-input.ts'
import { propertiesJson, readMessageProperties } from '../items/properties-json.ts'
import type { ApiRequest } from './api-request.ts'
import { json, jsonInParts } from './responses.ts'
import { type Route, route } from './route.ts'

/** Limits the messages that one HTTP get request returns. The message that reaches a limit is the last. */
const GET_LIMITS = { count: 10_000, bytes: 16 * 1024 * 1024 }

/** The chunk size for payloads. A multiple of 3, so that the Base64 chunks can be concatenated. */
const PAYLOAD_CHUNK_BYTES = 48 * 1024

/** One message in the response to a get request. */
interface Row {
  readonly fields: object
  readonly payload: Buffer
}

const ACK_MODES = [
  'ack_requeue_true',
  'reject_requeue_true',
  'ack_requeue_false',
  'reject_requeue_false',
] as const

export const messageRoutes: readonly Route[] = [
  route('POST exchanges/:vhost/:exchange/publish', 'management', publish, {
    audit: 'messages',
    bodyBytesMax: USER_FILE_BYTES_MAX,
  }),
  route('POST queues/:vhost/:queue/get', 'management', get, { audit: 'messages', returnsMessages: true }),
]

async function publish(call: ApiRequest): Promise<HttpResponse> {
  const { broker, permit } = call
  const fields = call.fields()
  const properties = readMessageProperties(objectAt(fields, 'properties'))
  const isBase64 = fields.word('payload_encoding', ['string', 'base64']) === 'base64'
  const payload = fields.text('payload')
  if (isBase64 && /[^\w\s+/=-]/.test(payload))
    throw new MqError('invalidParameter', 'the payload is not Base64')
  const outcome = publishOne(call, permit, {
    exchange: call.exchangeName(),
    key: fields.text('routing_key'),
    properties,
    body: Buffer.from(payload, isBase64 ? 'base64' : 'utf8'),
  })
  await broker.queues.stored(syncNeedOf(outcome))
  if (outcome & REFUSED)
    throw new MqError('invalidParameter', 'Unable to publish message. Check queue limits.')
  return json({ routed: (outcome & ROUTED) !== 0 })
}

async function get(call: ApiRequest): Promise<HttpResponse> {
  const { broker, connection, host, login } = call
  const fields = call.fields()
  const [count, mode] = [
    Math.min(fields.integer('count'), GET_LIMITS.count),
    fields.word('ackmode', ACK_MODES),
  ]
  const encoding = fields.word('encoding', ['auto', 'base64'])
  const shownBytesMax = fields.optionalInteger('truncate')
  call.permit.require('read', 'queue', call.name('queue'))
  const queue = host.queues.get(call.name('queue'), call)
  if (login.caller.quotaWaitMs('pull', [{}]) > 0)
    throw new MqError('busy', 'the quota for reads is used up; try again')
  const outcome = mode.startsWith('ack') ? 'ack' : 'reject'
  const [rows, held]: [Row[], Delivery[]] = [[], []]
  const charge = new ConnectionCharge(broker.memory, 'deliveries')
  connection.whenResponded(() => charge.close())
  try {
    for (let bytes = 0; rows.length < count && bytes < GET_LIMITS.bytes; ) {
      const { delivery, message } = (await takeMessage(call, queue, charge)) ?? {}
      if (!delivery || !message) break
      held.push(delivery)
      bytes += message.head.length + message.bodyBytes
      login.caller.chargeRead(1, message.bodyBytes)
      const shown = {
        redelivered: delivery.isRedelivered,
        exchange: message.exchange,
        routing_key: message.key,
        message_count: host.queues.statusOf(queue).ready,
        properties: propertiesJson(
          broker.feature(amqpModel).vhosts.formats.of(message.format).propertiesOf(message),
        ),
        payload_bytes: message.bodyBytes,
      }
      rows.push({ fields: shown, payload: message.body.subarray(0, shownBytesMax) })
    }
    if (mode.endsWith('_false') && !connection.isClosed) for (const each of held) each[outcome]()
  } finally {
    // Requeue what is left. This has no effect on deliveries that are already settled.
    for (const each of held) each.release(false)
  }
  return jsonInParts(jsonChunksOf(rows, encoding === 'auto'))
}

/** Takes one message; undefined if the queue is empty or memory is scarce. @throws MqError busy if not even one fits */
function takeMessage(
  { broker, host, permit }: ApiRequest,
  queue: Queue,
  charge: ConnectionCharge,
): Promise<{ message: QueueMessage; delivery: Delivery } | undefined> {
  const { memory } = broker
  const { vhosts } = broker.feature(amqpModel)
  const isRefused = (): boolean => charge.bytes === 0 && !memory.hasRoom('deliveries', 0)
  const refusal = (): MqError => new MqError('busy', outOfMemoryText('deliveries'))
  if (isRefused()) return Promise.reject(refusal())
  if (!charge.hasRoom) return Promise.resolve(undefined)
  return new Promise((resolve, reject) =>
    host.queues.take(queue, {
      accepts: permit.readable,
      deliver: (stored, delivery) => {
        // Check again, because other requests may have used up the memory meanwhile.
        if (isRefused()) {
          delivery.release(false)
          reject(refusal())
          return
        }
        const message = vhosts.formats.toDefaultFormat(stored).copy()
        charge.count(DELIVERY_BYTES + message.head.length + message.bodyBytes)
        resolve({ message, delivery })
      },
      empty: () => resolve(undefined),
    }),
  )
}

/** Yields the JSON response in chunks, because whole payloads as text would take several times their memory. */
function* jsonChunksOf(rows: readonly Row[], allowsText: boolean): Iterable<string> {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
  yield '['
  for (const [index, { fields, payload }] of rows.entries()) {
    const isText = allowsText && isUtf8(payload)
    yield `${index > 0 ? ',' : ''}${JSON.stringify(fields).slice(0, -1)},"payload":"`
    for (let at = 0; at < payload.length; at += PAYLOAD_CHUNK_BYTES) {
      const part = payload.subarray(at, at + PAYLOAD_CHUNK_BYTES)
      yield isText
        ? JSON.stringify(decoder.decode(part, { stream: true })).slice(1, -1)
        : part.toString('base64')
    }
    yield `","payload_encoding":"${isText ? 'string' : 'base64'}"}`
  }
  yield ']'
}
