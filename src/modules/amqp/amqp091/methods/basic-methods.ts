import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { REPLY_QUEUE } from '../../model/direct-replies.ts'
import { CONSUMER_ARGUMENTS } from '../../model/rules/queue-arguments.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'
import type { Channel } from '../channel/channel.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import type { Fields } from '../codec/methods.ts'
import { afterDeliveries, type Handlers, runAfter } from './handler.ts'

/** The handlers of the `basic` class. `ChannelInput` parses `basic.publish` and `basic.ack` itself. */
export const basicMethods: Handlers = {
  'basic.qos': (channel, { global, prefetchCount, prefetchSize }) => {
    if (prefetchSize !== 0) throw new AmqpError('NOT_IMPLEMENTED', `prefetch_size!=0 (${prefetchSize})`)
    channel.send('basic.qos-ok')
    channel.deliveries.setPrefetch(prefetchCount, global)
  },

  'basic.consume': (channel, method) => {
    const { deliveries, session } = channel
    const name = channel.queueName(method.queue)
    const tag = method.consumerTag || `amq.ctag-${session.parts.random.bytes(16).toString('base64url')}`
    if (deliveries.consumers.has(tag) || deliveries.replies?.tag === tag)
      throw new AmqpError('NOT_ALLOWED', `attempt to reuse consumer tag '${tag}'`)
    logIgnoredOptions(channel, method)
    const options = { isExclusive: method.exclusive, needsAck: !method.noAck, arguments: method.arguments }
    if (name !== REPLY_QUEUE) deliveries.consume(tag, readableQueue(channel, name), options)
    else if (method.noAck) deliveries.consumeReplies(tag)
    else throw invalidRequest('reply consumer cannot acknowledge')
    if (!method.nowait) channel.send('basic.consume-ok', { consumerTag: tag })
  },

  'basic.cancel': (channel, { consumerTag, nowait }) =>
    afterDeliveries(channel, nowait, () => {
      channel.deliveries.cancel(consumerTag)
      if (!nowait) channel.send('basic.cancel-ok', { consumerTag })
    }),

  // Some clients reply to the broker's `basic.cancel` notification.
  'basic.cancel-ok': () => undefined,

  'basic.get': (channel, { noAck, queue }) => {
    const name = channel.queueName(queue)
    channel.requireQuota('pull')
    return channel.session.window.enqueueGet((done) =>
      channel.isOpen ? channel.deliveries.basicGet(readableQueue(channel, name), !noAck, done) : done(),
    )
  },

  'basic.nack': (channel, { deliveryTag, multiple, requeue }) =>
    channel.settle(deliveryTag, multiple, requeue ? 'requeue' : 'reject'),

  'basic.reject': (channel, { deliveryTag, requeue }) =>
    channel.settle(deliveryTag, false, requeue ? 'requeue' : 'reject'),

  'basic.recover-async': recover,

  'basic.recover': (channel, method) =>
    runAfter(channel, recover(channel, method), () => channel.send('basic.recover-ok')),
}

/** Logs the `basic.consume` options that have no effect. RabbitMQ ignores them too. */
function logIgnoredOptions({ session }: Channel, method: Fields<'basic.consume'>): void {
  const unknown = Object.keys(method.arguments).filter((name) => !CONSUMER_ARGUMENTS.includes(name))
  for (const name of method.noLocal ? ['no-local', ...unknown] : unknown)
    session.parts.ignored.logOnce(`the argument ${name} of basic.consume`, { peer: session.peer.address })
}

function readableQueue({ session }: Channel, name: string): Queue {
  session.permit.require('read', 'queue', name)
  return session.host.queues.get(name, session)
}

function recover(channel: Channel, { requeue }: Fields<'basic.recover'>): Promise<void> | undefined {
  if (!requeue) throw new AmqpError('NOT_IMPLEMENTED', 'requeue=false')
  return channel.deliveries.settle(0, true, 'requeue', false)
}
