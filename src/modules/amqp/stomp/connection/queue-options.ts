import type { QueueOptions } from '../../jms/model/requests.ts'
import type { Value } from '../../model/types/table.ts'
import { flagOf, type Headers, integerOf } from '../codec/headers.ts'

/** The STOMP headers that become queue arguments: exactly RabbitMQ's, so that AMQP declarations still match. */
export const QUEUE_HEADERS: ReadonlyMap<string, 'integer' | 'text'> = new Map([
  ['x-dead-letter-exchange', 'text'],
  ['x-dead-letter-routing-key', 'text'],
  ['x-expires', 'integer'],
  ['x-max-age', 'text'],
  ['x-max-length', 'integer'],
  ['x-max-length-bytes', 'integer'],
  ['x-max-priority', 'integer'],
  ['x-message-ttl', 'integer'],
  ['x-queue-type', 'text'],
  ['x-stream-filter-size-bytes', 'integer'],
  ['x-stream-max-segment-size-bytes', 'integer'],
])

/** Reads the queue options of a SEND or SUBSCRIBE frame. @returns undefined if it has none */
export function queueOptionsOf(headers: Headers): QueueOptions | undefined {
  const isAutoDelete = flagOf(headers, 'auto-delete')
  let table: Record<string, Value> | undefined
  for (const name of headers.keys()) {
    const type = QUEUE_HEADERS.get(name)
    if (!type) continue
    table ??= {}
    table[name] = (type === 'text' ? headers.get(name) : integerOf(headers, name)) ?? ''
  }
  return table || isAutoDelete !== undefined ? { isAutoDelete, arguments: table ?? {} } : undefined
}
