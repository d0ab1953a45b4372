import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { deathsSinceMove } from '../dead-letters.ts'
import { isShort } from '../formats/head-limits.ts'
import { CAUSE_HEADER } from '../jms-dead-letters.ts'
import { isList } from '../types/table.ts'
import type { VirtualHost } from '../virtual-host.ts'

/** A dead letter's last death, from its header `x-death`. */
export interface LastDeath {
  /** The queue in which it died. */
  readonly origin: string
  readonly cause: string
  /** The text of a JMS consumer, or of the broker. */
  readonly reason: string | undefined
  /** How often it has died there for this cause. */
  readonly deaths: number
  /** The exchange and key with which it had reached that queue. */
  readonly exchange: string
  readonly key: string
}

/** Undefined if the message is no dead letter, or is back in a queue where it has died: that is a retry. */
export function lastDeathOf(host: VirtualHost, queue: Queue, message: QueueMessage): LastDeath | undefined {
  const headers = host.state.parts.formats.of(message.format).headersOf(message)
  const deaths = deathsSinceMove(headers)
  const { count, exchange, queue: origin, reason, 'routing-keys': keys } = deaths[0] ?? {}
  if (typeof origin !== 'string' || deaths.some((each) => each.queue === queue.name)) return undefined
  // Clients can write this header too, so each field can be missing or invalid.
  const nameOf = (value: unknown): string => (typeof value === 'string' && isShort(value) ? value : '')
  const text = headers[CAUSE_HEADER]
  return {
    origin: nameOf(origin),
    cause: nameOf(reason) || 'unknown',
    reason: typeof text === 'string' ? text : undefined,
    deaths: Number.isSafeInteger(count) ? Number(count) : 1,
    exchange: nameOf(exchange),
    key: nameOf(isList(keys) && keys[0]),
  }
}
