import type { Clock, LocalTime } from '../../base/host.ts'
import { JsonOnly, type Row } from '../verb.ts'

/** Names of brokers, joined by commas. */
export function namesOf(brokers: readonly { readonly brokerName: string }[]): string {
  return brokers.map(({ brokerName }) => brokerName).join(', ')
}

/** Formats a count with its noun: `1 client`, `2 clients`. */
export function countText(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? '' : 's'}`
}

/** Formats a duration: `45 s`, `12 min`, `3 h`. */
export function spanText(ms: number): string {
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`
}

/** Orders rows by their columns `broker` and `queue`. */
export function byBrokerAndQueue(one: Row, other: Row): number {
  if (one.broker !== other.broker) return String(one.broker) < String(other.broker) ? -1 : 1
  return Number(one.queue) - Number(other.queue)
}

/** Orders rows by topic, then by broker and queue. */
export function byTopicAndQueue(one: Row, other: Row): number {
  if (one.topic === other.topic) return byBrokerAndQueue(one, other)
  return String(one.topic) < String(other.topic) ? -1 : 1
}

/**
 * Builds the cells for a time: local text for display, `<name>Iso` with its zone, and `<name>Ms` since 1970.
 * @param ms 0 or less if there is no time
 */
export function timeCells(name: string, ms: number, clock: Clock): Row {
  const time = ms > 0 ? clock.localTime(ms) : undefined
  return {
    [name]: time ? localText(time) : '',
    [`${name}Iso`]: new JsonOnly(time ? isoText(time, ms) : null),
    [`${name}Ms`]: new JsonOnly(time ? ms : null),
  }
}

/** Formats a local time as ISO 8601 with its zone. `ms` is the same instant in ms since 1970, to find the zone. */
export function isoText(time: LocalTime, ms: number): string {
  return localText(time).replace(' ', 'T') + zoneText(time, ms)
}

/** The difference of a local time to UTC: `+01:00`, or `Z`. */
function zoneText({ year, month, day, hour, minute, second, millisecond }: LocalTime, ms: number): string {
  const minutes = Math.round(
    (Date.UTC(year, month - 1, day, hour, minute, second, millisecond) - ms) / 60_000,
  )
  const size = Math.abs(minutes)
  return minutes === 0
    ? 'Z'
    : `${minutes < 0 ? '-' : '+'}${padTwoDigits(Math.floor(size / 60))}:${padTwoDigits(size % 60)}`
}

/** A local time: `2026-11-26 18:00:00.000`. */
export function localText(time: LocalTime): string {
  const { year, month, day, hour, minute, second, millisecond } = time
  const fraction = String(millisecond).padStart(3, '0')
  return `${year}-${padTwoDigits(month)}-${padTwoDigits(day)} ${padTwoDigits(hour)}:${padTwoDigits(minute)}:${padTwoDigits(second)}.${fraction}`
}

function padTwoDigits(value: number): string {
  return String(value).padStart(2, '0')
}
