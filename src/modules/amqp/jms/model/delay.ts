import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { JOB_PROPERTY } from '../../model/jms/job-ids.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { JavaNumber, type JmsValue } from '../../model/jms-message/jms-value.ts'
import { Refusal } from './refusal.ts'

/** ActiveMQ's delay property. It is removed before storing, so that a forwarded message is not delayed again. */
export const DELAY_PROPERTY = 'AMQ_SCHEDULED_DELAY'
const PERIOD = 'AMQ_SCHEDULED_PERIOD'

/** Matches the scheduler's destination. As in ActiveMQ, it can be a queue or a topic, in any letter case. */
const SCHEDULER = /^ActiveMQ\.Scheduler\.Management/i

interface Properties {
  get(name: string): JmsValue | undefined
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
  // As in ActiveMQ, the period acts as the delay, unless a job id shows that the message has waited already.
  return !delayMs && periodMs && !properties.get(JOB_PROPERTY) ? periodMs : delayMs
}

export function millisecondsOf(properties: Properties, name: string): number | undefined {
  const given = properties.get(name) ?? null
  if (given === null) return undefined
  // Cap the value, because applications end a range with `Long.MAX_VALUE`.
  const ms = Math.min(numberOf(given), Number.MAX_SAFE_INTEGER)
  if (!Number.isInteger(ms) || ms < 0)
    throw new Refusal('invalid', `${name} must be a whole number of milliseconds, at least 0`)
  return ms
}

/** Sets a message's delay. As in ActiveMQ, the time to live then begins when the message is due. */
export function schedule(message: QueueMessage, delayMs = 0): void {
  message.delayMs = delayMs
  if (message.ttlMs >= 0) message.ttlMs += delayMs
}

function numberOf(value: JmsValue): number {
  if (value instanceof JavaNumber) return value.value
  if (typeof value === 'string') return /^ *\d+ *$/.test(value) ? Number(value) : Number.NaN
  return typeof value === 'number' || typeof value === 'bigint' ? Number(value) : Number.NaN
}
