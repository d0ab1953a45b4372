import { MqError } from '../../../../../base/errors.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import type { Queue } from '../../../../../broker/queues/model/queue.ts'
import { QueueMessage } from '../../../../../broker/queues/model/queue-message.ts'
import type { QueueEngine } from '../../../../../broker/queues/queue-engine.ts'
import { checkBodySize } from '../../../model/access/vhost-publish.ts'
import { AmqpError } from '../../codec/amqp-error.ts'
import { trustDeathHeader } from '../../format/amqp-format.ts'
import { HeadScan } from '../../format/head-scan.ts'
import { BATCH_BYTES_MAX, readBatch, type StoredBatch } from '../../migration/message-batch.ts'
import type { ApiRequest } from './api-request.ts'
import { json } from './responses.ts'
import { type Route, route } from './route.ts'

const QUEUE_FULL_REASON = 'the queue has reached its length limit here'

/** The route that receives the messages of `ternmq import --take`. RabbitMQ has no such route. */
export const migrationRoutes: readonly Route[] = [
  route('POST queues/:vhost/:queue/messages', 'administrator', append, {
    audit: 'messages',
    bodyBytesMax: BATCH_BYTES_MAX,
  }),
]

/** Appends messages to one queue without routing, stops at the first refused one, and waits for a sync. */
async function append(call: ApiRequest): Promise<HttpResponse> {
  const { broker, host } = call
  const queue = host.queues.get(call.name('queue'), call)
  if (host.queues.typeOf(queue) === 'stream') throw new MqError('notSupported', 'the queue is a stream here')
  const [result, scan]: [StoredBatch, HeadScan] = [{ count: 0 }, new HeadScan()]
  try {
    // Check the disk and the queue limit even for an empty batch, which the importer sends as a probe.
    if (broker.queues.refusal !== undefined) throw new MqError('refused', broker.queues.refusal)
    if (!hasRoom(broker.queues, queue, new QueueMessage())) throw new MqError('refused', QUEUE_FULL_REASON)
    for (const message of readBatch(call.body)) {
      checkBodySize(broker, message)
      scan.apply(message)
      trustDeathHeader(message.head)
      if (!hasRoom(broker.queues, queue, message) || !broker.queues.publish(message, [queue]))
        throw new MqError('refused', QUEUE_FULL_REASON)
      result.count++
    }
  } catch (error) {
    if (!(error instanceof MqError || error instanceof AmqpError)) throw error
    if (!('kind' in error) || error.kind !== 'busy') result.refusal = error.message
  }
  await broker.queues.stored(true)
  return json(result)
}

/** Whether the queue has room for the message without dropping an older one. If not, it stays in RabbitMQ. */
function hasRoom(engine: QueueEngine, queue: Queue, message: QueueMessage): boolean {
  const [{ bytesMax, countMax, overflow }, { ready, readyBytes }] = [
    engine.rulesOf(queue),
    engine.statusOf(queue),
  ]
  if (overflow === 'refuse') return !engine.refuses(queue, message)
  return ready < countMax && readyBytes + message.bodyBytes <= bytesMax
}
