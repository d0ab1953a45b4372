import { subjectOf } from '../../../access/host-permit.ts'
import { REPLY_QUEUE } from '../../../broker/exchanges/direct-replies.ts'
import { HostError, titleOf } from '../../../broker/exchanges/model/host-error.ts'
import { textOf } from '../../../broker/exchanges/model/table.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { Channel } from '../channel/channel.ts'
import type { Fields } from '../codec/methods.ts'
import { afterDeliveries, type Handled, type Handlers, reply, stripped } from './handler.ts'

export const queueMethods: Handlers = {
  'queue.declare': (channel, method) => {
    const { queues } = channel.session.host
    const name = stripped(method.queue)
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
    const { host, permit } = channel.session
    const name = stripped(channel.queueName(queue))
    permit.require('configure', 'queue', name)
    const remove = (): Handled => {
      const found = host.queues.find(name)
      const messageCount = host.queues.delete(name, channel.session, { ifEmpty, ifUnused })
      if (isDurable(found))
        channel.defined('queue.delete', subjectOf('queue', name), `messages=${messageCount}`)
      return reply(channel, nowait, 'queue.delete-ok', { messageCount })
    }
    // as in RabbitMQ, the reply comes first: a client that closes at the notification would lose it
    return afterDeliveries(channel, nowait, () =>
      channel.consuming && !nowait ? channel.consuming.holdCancels(remove) : remove(),
    )
  },

  'queue.purge': (channel, { nowait, queue }) => {
    const { host, permit } = channel.session
    const name = channel.queueName(queue)
    permit.require('read', 'queue', name)
    return afterDeliveries(channel, nowait, () => {
      const messageCount = host.queues.purge(name, channel.session)
      if (messageCount > 0) permit.audit('queue.purge', subjectOf('queue', name), `messages=${messageCount}`)
      return reply(channel, nowait, 'queue.purge-ok', { messageCount })
    })
  },
}

export function isDurable(queue: Queue | undefined): boolean {
  return queue?.shape.lifetime === 'durable'
}

function declare(channel: Channel, given: string, method: Fields<'queue.declare'>): Queue {
  const { host, permit } = channel.session
  const name = given || host.queues.newName()
  const isNew = !host.queues.find(name)
  permit.toDeclare('queue', name, method.arguments)
  const definition = {
    name: given,
    isDurable: method.durable,
    isExclusive: method.exclusive,
    isAutoDelete: method.autoDelete,
    arguments: method.arguments,
  }
  const queue = host.queues.declare(definition, channel.session, name)
  if (isNew && isDurable(queue))
    channel.defined('queue.declare', subjectOf('queue', name), `arguments=${textOf(method.arguments)}`)
  return queue
}

/** Spring AMQP detects direct reply-to like this, and a responder learns whether its requester is still there. */
function inspectReplies(channel: Channel, queue: string, nowait: boolean): Handled {
  const { host, parts } = channel.session
  if (queue !== REPLY_QUEUE && !parts.broker.hosts.replies.find(host.name, queue))
    throw new HostError('notFound', `no ${titleOf('queue', queue, host.name)}`)
  channel.lastQueue = queue
  return reply(channel, nowait, 'queue.declare-ok', { queue, consumerCount: 1 })
}
