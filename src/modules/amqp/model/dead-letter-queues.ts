import type { Queue } from '../../../broker/queues/model/queue.ts'
import { deadLetterQueueOf } from './rules/jms-rules.ts'
import type { VirtualHost } from './virtual-host.ts'

/**
 * Finds, in steps, the queues to which other queues send their dead letters. The target of a queue with a TTL counts
 * only without consumers, because such a queue usually delays retries and sends them back to a work queue.
 */
export function* deadLetterQueuesOf(host: VirtualHost): Generator<undefined, ReadonlySet<Queue>> {
  const found = new Set<Queue>()
  const add = (name: string, isCertain: boolean): void => {
    const queue = host.queues.find(name)
    if (queue && (isCertain || host.queues.statusOf(queue).consumers === 0)) found.add(queue)
  }
  const exchanges = new Map<string, boolean>()
  for (const queue of host.queues.all()) {
    const { jms, settings, ttlMs } = host.queues.rulesOf(queue)
    const { 'dead-letter-exchange': exchange, 'dead-letter-routing-key': key } = settings
    const isCertain = !Number.isFinite(ttlMs)
    if (exchange === '' && typeof key === 'string') add(key, isCertain)
    else if (typeof exchange === 'string')
      exchanges.set(exchange, isCertain || exchanges.get(exchange) === true)
    else if (jms.deadLetterQueue) add(deadLetterQueueOf(queue.name, jms.deadLetterQueue), true)
    yield
  }
  for (const [exchange, isCertain] of exchanges)
    for (const { destination, kind } of host.bindings.from(exchange)) {
      if (kind === 'queue') add(destination, isCertain)
      yield
    }
  return found
}
