import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { Sized, type Typed } from '../../../protocol/jms/typed.ts'
import { Refusal } from './refusal.ts'

/** It must not be stored, or a message that a consumer forwards would wait again. */
export const DELAY_PROPERTY = 'AMQ_SCHEDULED_DELAY'

/** Reads the properties of ActiveMQ's scheduler. @returns milliseconds, or undefined without a delay */
export function delayOf(properties: { get(name: string): Typed | undefined }): number | undefined {
  if (properties.get('AMQ_SCHEDULED_CRON') || numberOf(properties.get('AMQ_SCHEDULED_REPEAT') ?? 0) !== 0)
    throw new Refusal(
      'unsupported',
      `AMQ_SCHEDULED_REPEAT and AMQ_SCHEDULED_CRON are not supported; send each message with ${DELAY_PROPERTY}`,
    )
  const given = properties.get(DELAY_PROPERTY) ?? null
  if (given === null) return undefined
  const delayMs = numberOf(given)
  if (!Number.isSafeInteger(delayMs) || delayMs < 0)
    throw new Refusal('invalid', `${DELAY_PROPERTY} must be a whole number of milliseconds, at least 0`)
  return delayMs
}

/** Applies a result of `delayOf`. As in ActiveMQ, the time to live then begins when the message is due. */
export function schedule(message: QueueMessage, delayMs = 0): void {
  message.delayMs = delayMs
  if (message.ttlMs >= 0) message.ttlMs += delayMs
}

function numberOf(value: Typed): number {
  if (value instanceof Sized) return value.value
  if (typeof value === 'string') return /^ *\d+ *$/.test(value) ? Number(value) : Number.NaN
  return typeof value === 'number' || typeof value === 'bigint' ? Number(value) : Number.NaN
}
