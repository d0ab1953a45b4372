import type { Queue } from '../../../broker/queues/model/queue.ts'
import { deadLetterQueueOf } from './rules/jms-rules.ts'
import type { VirtualHost } from './virtual-host.ts'

/** The routing keys of an exchange's dead letters, each with whether a queue without a TTL uses it. Undefined: any key. */
type Keys = Map<string | undefined, boolean>

/**
 * Finds, in steps, the queues to which other queues send their dead letters. A queue with a TTL and a dead-letter
 * exchange usually delays retries, and sends them back to a work queue. So it never counts, and its target counts only
 * if that has neither consumers nor a dead-letter exchange.
 */
export function* deadLetterQueuesOf(host: VirtualHost): Generator<undefined, ReadonlySet<Queue>> {
  const found = new Set<Queue>()
  const add = (name: string, isCertain: boolean): void => {
    const queue = host.queues.find(name)
    if (!queue) return
    const { settings, ttlMs } = host.queues.rulesOf(queue)
    const forwards = typeof settings['dead-letter-exchange'] === 'string'
    if (forwards && Number.isFinite(ttlMs)) return
    if (isCertain || (!forwards && host.queues.statusOf(queue).consumers === 0)) found.add(queue)
  }
  const exchanges = new Map<string, Keys>()
  for (const queue of host.queues.all()) {
    const { jms, settings, ttlMs } = host.queues.rulesOf(queue)
    const { 'dead-letter-exchange': exchange, 'dead-letter-routing-key': key } = settings
    const isCertain = !Number.isFinite(ttlMs)
    if (exchange === '' && typeof key === 'string') add(key, isCertain)
    else if (typeof exchange === 'string')
      exchanges.set(exchange, withKey(exchanges.get(exchange) ?? new Map(), key, isCertain))
    else if (jms.deadLetterQueue) add(deadLetterQueueOf(queue.name, jms.deadLetterQueue), true)
    yield
  }
  for (const [exchange, keys] of exchanges) yield* addBoundQueues(host, exchange, keys, add)
  return found
}

function withKey(keys: Keys, key: unknown, isCertain: boolean): Keys {
  const text = typeof key === 'string' ? key : undefined
  return keys.set(text, isCertain || keys.get(text) === true)
}

/** Follows only the bindings that match, because an exchange can serve work queues under other keys. */
function* addBoundQueues(
  host: VirtualHost,
  exchange: string,
  keys: Keys,
  add: (queue: string, isCertain: boolean) => void,
): Generator<undefined> {
  const type = host.exchanges.find(exchange)?.type
  const usesKeys = type === 'direct' || type === 'topic'
  const patterns = type === 'topic' && host.state.graph.source(exchange)?.patterns
  const matched: Keys = new Map()
  for (const [key, isCertain] of keys) {
    withKey(matched, usesKeys ? key : undefined, isCertain)
    yield
    if (key === undefined || !patterns) continue
    patterns.search(key)
    for (let each = patterns.next(); each !== undefined; each = patterns.next())
      withKey(matched, each, isCertain)
  }
  for (const { destination, key, kind } of host.bindings.from(exchange)) {
    const uses = [matched.get(key), matched.get(undefined)].filter((each) => each !== undefined)
    if (kind === 'queue' && uses.length > 0) add(destination, uses.includes(true))
    yield
  }
}
