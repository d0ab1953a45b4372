import { MqError } from '../../../../../base/errors.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import type { Queue } from '../../../../../broker/queues/model/queue.ts'
import { QueueMessage } from '../../../../../broker/queues/model/queue-message.ts'
import type { QueueEngine } from '../../../../../broker/queues/queue-engine.ts'
import { checkBodySize } from '../../../model/access/host-publish.ts'
import { AmqpError } from '../../codec/amqp-error.ts'
import { continueDeaths } from '../../format/amqp-format.ts'
import { HeadScan } from '../../format/head-scan.ts'
import { BATCH_BYTES_MAX, readBatch, type StoredBatch } from '../../migration/message-batch.ts'
import type { Call } from './call.ts'
import { json } from './responses.ts'
import { type Route, route } from './route.ts'

const FULL = 'the queue has reached its length limit here'

/** For `ternmq import --take`. RabbitMQ has no such route. */
export const takenRoutes: readonly Route[] = [
  route('POST queues/:vhost/:queue/messages', 'administrator', append, {
    audit: 'messages',
    bodyBytesMax: BATCH_BYTES_MAX,
  }),
]

/** Appends messages to one queue without routing, up to the first that it cannot take, and waits for a sync. */
async function append(call: Call): Promise<HttpResponse> {
  const { broker, host } = call
  const queue = host.queues.get(call.name('queue'), call)
  if (host.queues.typeOf(queue) === 'stream') throw new MqError('notSupported', 'the queue is a stream here')
  const [result, scan]: [StoredBatch, HeadScan] = [{ count: 0 }, new HeadScan()]
  try {
    // an empty batch asks for these two, before the source delivers anything
    if (broker.queues.refusal !== undefined) throw new MqError('refused', broker.queues.refusal)
    if (!hasRoom(broker.queues, queue, new QueueMessage())) throw new MqError('refused', FULL)
    for (const message of readBatch(call.body)) {
      checkBodySize(broker, message)
      scan.apply(message)
      continueDeaths(message.head)
      if (!hasRoom(broker.queues, queue, message) || !broker.queues.publish(message, [queue]))
        throw new MqError('refused', FULL)
      result.count++
    }
  } catch (error) {
    if (!(error instanceof MqError || error instanceof AmqpError)) throw error
    if (!('kind' in error) || error.kind !== 'busy') result.refusal = error.message
  }
  await broker.queues.stored(true)
  return json(result)
}

/** A full queue must not drop a message for one that can stay at the source. */
function hasRoom(engine: QueueEngine, queue: Queue, message: QueueMessage): boolean {
  const [{ bytesMax, countMax, overflow }, { ready, readyBytes }] = [
    engine.rulesOf(queue),
    engine.statusOf(queue),
  ]
  if (overflow === 'refuse') return !engine.refuses(queue, message)
  return ready < countMax && readyBytes + message.bodyBytes <= bytesMax
}
