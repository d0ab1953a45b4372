import type { Queue } from '../queues/model/queue.ts'
import { NO_KEYS, QueueMessage } from '../queues/model/queue-message.ts'
import type { DeathReason } from '../queues/model/queue-rules.ts'
import { OPERATOR } from './model/clients.ts'
import type { Death } from './model/message-format.ts'
import { isList, isTable, type Table, type Value } from './model/table.ts'
import { RouteFinder } from './route-finder.ts'
import type { VirtualHost } from './virtual-host.ts'

const REASONS: Readonly<Record<DeathReason, Death['reason']>> = {
  rejected: 'rejected',
  expired: 'expired',
  overflow: 'maxlen',
  returned: 'delivery_limit',
}

/**
 * Publishes a message that has died in a queue to its dead-letter exchange.
 * @returns false if the queue must hold it, and try again later
 */
export function routeDeadLetter(
  host: VirtualHost,
  queue: Queue,
  message: QueueMessage,
  reason: DeathReason,
): boolean {
  const { clock, engine, formats, log } = host.state.parts
  const { holdsDeadLetters, settings } = host.queues.rulesOf(queue)
  const { 'dead-letter-exchange': name, 'dead-letter-routing-key': key } = settings
  if (typeof name !== 'string') return true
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

  const death = {
    queue: queue.name,
    reason: REASONS[reason],
    timeMs: Math.floor(clock.nowMs()),
  }
  const letter = Object.assign(new QueueMessage(), message, { exchange: name, ttlMs: -1 })
  letter.setHead(formats.of(message.format).headAfter(death, message))
  if (typeof key === 'string') Object.assign(letter, { key, moreKeys: NO_KEYS })

  const route = new RouteFinder(host.state).find(exchange, letter, 'queue')
  const passed = reason === 'rejected' ? undefined : queuesSinceRejection(route.headers)
  const queues = route.queues.filter((each) => !passed?.has(each.name))
  if (queues.length === 0 && !route.needsExtension)
    return giveUp(route.queues.length > 0 ? 'it is in a cycle without a rejection' : 'it has no route')
  // asking first prevents that each attempt adds a copy to the other queues
  if (holdsDeadLetters && queues.some((each) => engine.refuses(each, letter)))
    return giveUp('a destination is full')
  host.publisher.store(route, OPERATOR, queues)
  return true
}

/** A message that returned to one of these queues would circle without any consumer. */
function queuesSinceRejection({ 'x-death': deaths }: Table): Set<Value | undefined> {
  const queues = new Set<Value | undefined>()
  for (const death of isList(deaths) ? deaths.filter(isTable) : []) {
    if (death.reason === 'rejected') break
    queues.add(death.queue)
  }
  return queues
}
