import { MqError } from '../../../../base/errors.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { NO_KEYS, type QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { VhostPermit } from '../access/vhost-permit.ts'
import { MOVED_HEADER, withEarlierRoute } from '../formats/jms-deaths.ts'
import type { RouteFinder } from '../route-finder.ts'
import { TOPIC_EXCHANGE } from '../types/definitions.ts'
import { HostError, titleOf } from '../types/vhost-error.ts'
import type { VirtualHost } from '../virtual-host.ts'
import type { LastDeath } from './last-death.ts'

/**
 * Readdresses a message, checks the user's permission to publish it, and finds its destinations. It stores nothing.
 * @throws HostError if this message cannot go there
 */
export type MoveTarget = (message: QueueMessage, death: LastDeath | undefined) => RouteFinder

/** The message keeps its exchange and keys, by which consumers dispatch and a Deny follows it. */
export function toQueue(permit: VhostPermit, name: string): MoveTarget {
  permit.checkSend(name)
  if (!permit.host.queues.find(name))
    throw new HostError('notFound', `no ${titleOf('queue', name, permit.host.name)}`)
  return (message) => {
    const { exchange, key, moreKeys } = message
    const direct = Object.assign(message, { exchange: '', key: name, moreKeys: NO_KEYS })
    const route = permit.host.publisher.route(direct, permit)
    if (exchange !== '') Object.assign(message, { exchange, key, moreKeys })
    return route
  }
}

/** A dead letter returns only to the queue where it died. Its exchange would repeat it in the other queues. */
export function toOrigin(permit: VhostPermit): MoveTarget {
  return (message, death) => {
    if (death) Object.assign(message, { exchange: death.exchange, key: death.key })
    return toQueue(permit, death?.origin ?? '')(message, death)
  }
}

/** @param key default: the message's own keys */
export function toExchange(permit: VhostPermit, exchange: string, key: string | undefined): MoveTarget {
  const { host } = permit
  permit.require('write', 'exchange', exchange)
  host.exchanges.get(exchange)
  return (message) => {
    const format = host.state.parts.formats.of(message.format)
    if (message.exchange !== '')
      format.putHeaders(message, {
        [MOVED_HEADER]: withEarlierRoute(format.headersOf(message)[MOVED_HEADER], message),
      })
    Object.assign(message, { exchange }, key !== undefined && { key, moreKeys: NO_KEYS })
    for (const each of [message.key, ...message.moreKeys]) permit.checkPublish(exchange, each)
    const route = host.publisher.route(message, permit)
    const title = titleOf('exchange', exchange, host.name)
    if (route.claims.some(({ name }) => name !== TOPIC_EXCHANGE))
      throw new HostError('preconditionFailed', `${title} would delay the message, and may then drop it`)
    if (route.queues.length === 0 && !route.needsExtension)
      throw new HostError('notFound', `no binding of ${title} matches the key '${message.key}'`)
    return route
  }
}

/**
 * Checks that a queue has room, even one that would drop its oldest message instead of refusing this one.
 * @throws MqError busy if its consumers may make room; refused
 */
export function checkRoom({ name, state }: VirtualHost, queue: Queue, message: QueueMessage): void {
  const { engine } = state.parts
  const { bytesMax, countMax } = engine.rulesOf(queue)
  const { consumers, ready, readyBytes } = engine.statusOf(queue)
  if (ready >= countMax || readyBytes + message.bodyBytes > bytesMax || engine.refuses(queue, message))
    throw new MqError(consumers > 0 ? 'busy' : 'refused', `${titleOf('queue', queue.name, name)} is full`)
}
