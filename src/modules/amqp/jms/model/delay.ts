import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { JOB_PROPERTY } from '../../model/jms/job-ids.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { Sized, type Typed } from '../../model/jms-message/typed.ts'
import { Refusal } from './refusal.ts'

/** It must not be stored, or a message that a consumer forwards would wait again. */
export const DELAY_PROPERTY = 'AMQ_SCHEDULED_DELAY'
const PERIOD = 'AMQ_SCHEDULED_PERIOD'

/** As in ActiveMQ, a queue or a topic, in any case. */
const SCHEDULER = /^ActiveMQ\.Scheduler\.Management/i

interface Properties {
  get(name: string): Typed | undefined
}

export function isScheduler({ kind, name }: Destination): boolean {
  return (kind === 'topic' || kind === 'queue') && SCHEDULER.test(name)
}

/** Reads the properties of ActiveMQ's scheduler. @returns milliseconds, or undefined without a delay */
export function delayOf(properties: Properties): number | undefined {
  if (properties.get('AMQ_SCHEDULED_CRON') || numberOf(properties.get('AMQ_SCHEDULED_REPEAT') ?? 0) !== 0)
    throw new Refusal(
      'unsupported',
      `AMQ_SCHEDULED_REPEAT and AMQ_SCHEDULED_CRON are not supported; send each message with ${DELAY_PROPERTY}`,
    )
  const [delayMs, periodMs] = [millisecondsOf(properties, DELAY_PROPERTY), millisecondsOf(properties, PERIOD)]
  // without a delay, ActiveMQ waits for one period. A message that has waited keeps that property
  return !delayMs && periodMs && !properties.get(JOB_PROPERTY) ? periodMs : delayMs
}

export function millisecondsOf(properties: Properties, name: string): number | undefined {
  const given = properties.get(name) ?? null
  if (given === null) return undefined
  // applications end a range with Java's largest number
  const ms = Math.min(numberOf(given), Number.MAX_SAFE_INTEGER)
  if (!Number.isInteger(ms) || ms < 0)
    throw new Refusal('invalid', `${name} must be a whole number of milliseconds, at least 0`)
  return ms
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
