import type { Queue } from '../../../broker/queues/model/queue.ts'
import { NO_KEYS, QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { DeadLetterInfo, DeadLetterReason } from '../../../broker/queues/model/queue-rules.ts'
import { MOVED_DEATHS_HEADER } from './formats/jms-deaths.ts'
import { deadLetterQueueFor, originHeadersOf } from './jms-dead-letters.ts'
import { RouteFinder } from './route-finder.ts'
import { OPERATOR } from './types/clients.ts'
import type { Death } from './types/message-format.ts'
import { isList, isTable, type Table, type Value } from './types/table.ts'
import type { VirtualHost } from './virtual-host.ts'

const REASONS: Readonly<Record<DeadLetterReason, Death['reason']>> = {
  rejected: 'rejected',
  expired: 'expired',
  overflow: 'maxlen',
  returned: 'delivery_limit',
}

/**
 * Publishes a dead letter to the queue's dead-letter exchange, or else to its dead-letter queue.
 * @returns false if the queue must keep the message and retry later
 */
export function routeDeadLetter(
  host: VirtualHost,
  queue: Queue,
  message: QueueMessage,
  facts: DeadLetterInfo,
): boolean {
  const { reason } = facts
  const format = host.state.parts.formats.of(message.format)
  const { settings } = host.queues.rulesOf(queue)
  const { 'dead-letter-exchange': exchange, 'dead-letter-routing-key': key } = settings
  const death = {
    queue: queue.name,
    reason: REASONS[reason],
    timeMs: Math.floor(host.state.parts.clock.nowMs()),
  }
  const letter = Object.assign(new QueueMessage(), message, { ttlMs: -1 })
  if (typeof exchange === 'string') {
    letter.exchange = exchange
    letter.setHead(format.deadLetterHead(death, message))
    if (typeof key === 'string') Object.assign(letter, { key, moreKeys: NO_KEYS })
    return publish(host, queue, letter, reason)
  }
  const target = deadLetterQueueFor(host, queue, message, reason)
  if (!target) return true
  if (host.state.parts.engine.refuses(target, letter)) return false
  letter.setHead(format.deadLetterHead(death, message))
  format.putHeaders(letter, originHeadersOf(host, queue, message, facts))
  Object.assign(letter, { exchange: '', key: target.name, moreKeys: NO_KEYS })
  return publish(host, queue, letter, reason)
}

function publish(host: VirtualHost, queue: Queue, letter: QueueMessage, reason: DeadLetterReason): boolean {
  const { engine, log } = host.state.parts
  const { holdsDeadLetters } = host.queues.rulesOf(queue)
  const name = letter.exchange
  const giveUp = (cause: string): boolean => {
    log.warn(
      { vhost: host.name, queue: queue.name, exchange: name, cause },
      holdsDeadLetters ? 'a dead letter is held' : 'a dead letter is dropped',
    )
    if (!holdsDeadLetters) engine.totals.unroutable++
    return !holdsDeadLetters
  }
  const exchange = host.exchanges.find(name)
  if (!exchange) return giveUp('the exchange does not exist')

  const route = new RouteFinder(host.state).find(exchange, letter, 'queue')
  const passed = reason === 'rejected' ? undefined : queuesSinceRejection(route.headers)
  const queues = route.queues.filter(
    (each) => !passed?.has(each.name) && !returnsToSubscription(host, queue, each, route),
  )
  if (queues.length === 0 && !route.needsExtension)
    return giveUp(route.queues.length > 0 ? 'it is in a cycle without a rejection' : 'it has no route')
  // Check all destinations first, or each retry would add a copy to the queues that have room.
  if (holdsDeadLetters && queues.some((each) => engine.refuses(each, letter)))
    return giveUp('a destination is full')
  host.publisher.store(route, OPERATOR, queues)
  return true
}

/** Whether a dead letter would return to a JMS subscription that has already dead-lettered it, and so loop forever. */
function returnsToSubscription(host: VirtualHost, from: Queue, to: Queue, route: RouteFinder): boolean {
  if (!host.queues.rulesOf(from).jms.isSubscription || !host.queues.rulesOf(to).jms.isSubscription)
    return false
  return deathsSinceMove(route.headers).some(({ queue }) => queue === to.name)
}

function deathsOf({ 'x-death': deaths }: Table): Table[] {
  return isList(deaths) ? deaths.filter(isTable) : []
}

/** How often a message has died, in all queues. */
export function deathCountOf(headers: Table): number {
  return deathsOf(headers).reduce((sum, { count }) => sum + (Number(count) || 0), 0)
}

/** Returns the entries of `x-death` since an operator's last move, newest first. All, if none has followed it. */
export function deathsSinceMove(headers: Table): Table[] {
  // A publisher can write this header too. Each death raises the difference, so a cycle is still found.
  const count = deathCountOf(headers) - Number(headers[MOVED_DEATHS_HEADER] ?? Number.NaN)
  return deathsOf(headers).slice(0, count >= 1 ? count : undefined)
}

/** Returns the queues in which a message died since its last rejection or move. Returning to one would be a cycle. */
function queuesSinceRejection(headers: Table): Set<Value | undefined> {
  const queues = new Set<Value | undefined>()
  for (const death of deathsSinceMove(headers)) {
    if (death.reason === 'rejected') break
    queues.add(death.queue)
  }
  return queues
}
