import { MqError } from '../../../../base/errors.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { NO_KEYS, type QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { topicOfKey } from '../../../../protocol/model/topic-spellings.ts'
import type { VhostPermit } from '../access/vhost-permit.ts'
import { MOVED_HEADER, withEarlierRoute } from '../formats/jms-deaths.ts'
import type { RouteFinder } from '../route-finder.ts'
import { DEFAULT_VHOST, TOPIC_EXCHANGE } from '../types/definitions.ts'
import { isList } from '../types/table.ts'
import { HostError, titleOf } from '../types/vhost-error.ts'
import type { VirtualHost } from '../virtual-host.ts'
import type { LastDeath } from './last-death.ts'

/**
 * Readdresses a message, checks the user's permission to publish it, and finds its destinations. It stores nothing.
 * @throws HostError if this message cannot go there
 */
export type MoveTarget = (message: QueueMessage, death: LastDeath | undefined) => RouteFinder

/** @param source the virtual host that the messages come from. Its exchanges mean nothing in another one */
export function toQueue(permit: VhostPermit, name: string, source: VirtualHost): MoveTarget {
  checkQueue(permit, name)
  return (message) => {
    if (source !== permit.host) {
      keepRoute(permit.host, message)
      message.exchange = ''
    }
    return routeToQueue(permit, name, message)
  }
}

/** A dead letter returns only to the queue where it died. Its exchange would repeat it in the other queues. */
export function toOrigin(permit: VhostPermit): MoveTarget {
  return (message, death) => {
    const { exchange, key, origin } = death ?? { exchange: '', key: '', origin: '' }
    keepRoute(permit.host, message)
    Object.assign(message, { exchange, key })
    const route = routeToQueue(permit, origin, message)
    // A publisher can forge `x-death`, and the consumers will see its route.
    if (exchange !== '') checkRoute(permit, message)
    return route
  }
}

/** @param key default: the message's own keys */
export function toExchange(permit: VhostPermit, exchange: string, key: string | undefined): MoveTarget {
  const { host } = permit
  permit.require('write', 'exchange', exchange)
  host.exchanges.get(exchange)
  return (message) => {
    checkUserId(permit, message)
    keepRoute(host, message)
    Object.assign(message, { exchange }, key !== undefined && { key, moreKeys: NO_KEYS })
    checkRoute(permit, message)
    const route = host.publisher.route(message, permit)
    const title = titleOf('exchange', exchange, host.name)
    if (route.claims.some(({ name }) => name !== TOPIC_EXCHANGE))
      throw new HostError('preconditionFailed', `${title} would delay the message, and may then drop it`)
    if (route.queues.length === 0 && !route.needsExtension)
      throw new HostError('notFound', `no binding of ${title} matches the key '${message.key}'`)
    return route
  }
}

function checkQueue(permit: VhostPermit, name: string): void {
  permit.checkSend(name)
  if (!permit.host.queues.find(name))
    throw new HostError('notFound', `no ${titleOf('queue', name, permit.host.name)}`)
}

/** The message keeps its exchange and keys, by which consumers dispatch and a Deny follows it. */
function routeToQueue(permit: VhostPermit, name: string, message: QueueMessage): RouteFinder {
  // Check for each message, because the queue can be deleted during a batch.
  checkQueue(permit, name)
  checkUserId(permit, message)
  const { exchange, key, moreKeys } = message
  const direct = Object.assign(message, { exchange: '', key: name, moreKeys: NO_KEYS })
  const route = permit.host.publisher.route(direct, permit)
  if (exchange !== '') Object.assign(message, { exchange, key, moreKeys })
  return route
}

function checkUserId(permit: VhostPermit, message: QueueMessage): void {
  if (permit.login.hasTag('administrator')) return
  const { userId } = permit.host.state.parts.formats.of(message.format).propertiesOf(message)
  if (userId !== undefined) permit.checkUserId(userId)
}

function checkRoute(permit: VhostPermit, { exchange, key, moreKeys }: QueueMessage): void {
  for (const each of [key, ...moreKeys]) permit.checkPublish(exchange, each)
}

/**
 * Lists the message's route in a header before it is replaced, so that a Deny still applies. Consumers see the header,
 * so it gets no BCC keys.
 * @throws HostError if a Deny can depend on those keys
 */
function keepRoute(host: VirtualHost, message: QueueMessage): void {
  const { exchange, key, moreKeys } = message
  if (exchange === '') return
  const format = host.state.parts.formats.of(message.format)
  const { CC: copies, [MOVED_HEADER]: earlier } = format.headersOf(message)
  const shown = new Set(isList(copies) ? copies : []).add(key)
  const keys = moreKeys.filter((each) => shown.has(each))
  if (keys.length < moreKeys.length && exchange === TOPIC_EXCHANGE && host.name === DEFAULT_VHOST)
    throw new HostError(
      'preconditionFailed',
      `a message with BCC keys of ${exchange} must keep its route: use queue move --to-queue`,
    )
  format.putHeaders(message, { [MOVED_HEADER]: withEarlierRoute(earlier, exchange, [key, ...keys]) })
}

/** @throws MqError refused if a move would refill its source, or leave a durable queue's message in no durable place */
export function checkDestinations(host: VirtualHost, source: Queue, route: RouteFinder): void {
  const { bypassesTopic, claims, message, queues, streams } = route
  if (queues.includes(source))
    throw new MqError('refused', `the target routes a message back to queue '${source.name}'`)
  if (!isDurable(source) || streams.length > 0 || queues.some(isDurable)) return
  // MQTT subscribers claim a message too, but their sessions can drop it.
  if (claims.length > 0 && !bypassesTopic && host.state.parts.extension()?.hasTopic(topicOfKey(message.key)))
    return
  throw new MqError(
    'refused',
    `queue '${source.name}' is durable, but the target is not: a message must reach a durable queue, a stream or a topic`,
  )
}

function isDurable({ shape }: Queue): boolean {
  return shape.lifetime === 'durable'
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
