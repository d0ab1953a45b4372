import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { REPLY_QUEUE } from '../../model/direct-replies.ts'
import { HostError, titleOf } from '../../model/types/vhost-error.ts'
import type { Channel } from '../channel/channel.ts'
import type { Fields } from '../codec/methods.ts'
import { afterDeliveries, type HandlerResult, type Handlers, reply, withoutLineBreaks } from './handler.ts'

export const queueMethods: Handlers = {
  'queue.declare': (channel, method) => {
    const { queues } = channel.session.host
    const name = withoutLineBreaks(method.queue)
    if (name.startsWith(REPLY_QUEUE)) return inspectReplies(channel, name, method.nowait)
    const queue = method.passive ? queues.inspect(name, channel.session) : declare(channel, name, method)
    channel.lastQueue = queue.name
    if (method.nowait) return undefined
    return channel.stored().then(() => {
      const { consumers: consumerCount, ready: messageCount } = queues.statusOf(queue)
      channel.send('queue.declare-ok', { queue: queue.name, messageCount, consumerCount })
    })
  },

  'queue.delete': (channel, { ifEmpty, ifUnused, nowait, queue }) => {
    const name = withoutLineBreaks(channel.queueName(queue))
    const remove = (): HandlerResult =>
      reply(channel, nowait, 'queue.delete-ok', {
        messageCount: channel.declarations.deleteQueue(name, { ifEmpty, ifUnused }),
      })
    // As in RabbitMQ, reply before `basic.cancel`. A client that closes when cancelled would miss the reply.
    return afterDeliveries(channel, nowait, () =>
      channel.consuming && !nowait ? channel.consuming.holdCancels(remove) : remove(),
    )
  },

  'queue.purge': (channel, { nowait, queue }) => {
    const name = channel.queueName(queue)
    return afterDeliveries(channel, nowait, () =>
      reply(channel, nowait, 'queue.purge-ok', { messageCount: channel.declarations.purgeQueue(name) }),
    )
  },
}

function declare(channel: Channel, name: string, method: Fields<'queue.declare'>): Queue {
  return channel.declarations.declareQueue({
    name,
    isDurable: method.durable,
    isExclusive: method.exclusive,
    isAutoDelete: method.autoDelete,
    arguments: method.arguments,
  })
}

/** Handles `queue.declare` for a direct reply-to address, which clients use to test that the address exists. */
function inspectReplies(channel: Channel, queue: string, nowait: boolean): HandlerResult {
  const { host, parts } = channel.session
  if (queue !== REPLY_QUEUE && !parts.amqp.vhosts.replies.find(host.name, queue))
    throw new HostError('notFound', `no ${titleOf('queue', queue, host.name)}`)
  channel.lastQueue = queue
  return reply(channel, nowait, 'queue.declare-ok', { queue, consumerCount: 1 })
}
