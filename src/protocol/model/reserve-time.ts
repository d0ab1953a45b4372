import { javaInteger } from '../bytes/java-integer.ts'

/** RocketMQ's attribute for the retention time of a topic, in hours. */
export const RESERVE_TIME = 'reserve.time'

/** The topic setting that stores the retention time for all protocols. */
export const RETENTION_MS = 'retention.ms'

/** The topic setting that makes retention count from the timestamps of Kafka's records, not from the store time. */
export const BY_RECORD_TIME = 'ternmq.retention.by.record.time'

const HOUR_MS = 3_600_000

/** `reserve.time` has no value for unlimited retention, so this value and all higher ones stand for it. */
const UNLIMITED_HOURS = 2 ** 31 - 1

/** Converts a value of `reserve.time`. Undefined for -1 and 0, which leave the time to the broker. */
export function retentionOfHours(reserveTime: string | undefined): string | undefined {
  const hours = reserveTime === undefined ? 0 : javaInteger(reserveTime)
  if (hours >= UNLIMITED_HOURS) return '-1'
  return hours > 0 ? String(hours * HOUR_MS) : undefined
}

/** Converts ms to `reserve.time` hours. Rounds up, so a tool that writes the result back deletes nothing sooner. */
export function reserveTimeOf(retentionMs: number): string {
  return String(Math.min(Math.max(Math.ceil(retentionMs / HOUR_MS), 1), UNLIMITED_HOURS))
}

/** Returns the longer of two values of `retention.ms`. A negative value is unlimited. */
export function longerRetention(one: string, other: string | undefined): string {
  if (other === undefined || Number(one) < 0) return one
  return Number(other) < 0 || Number(other) > Number(one) ? other : one
}
