import type { Maybe } from '../api/rows.ts'
import { t } from './language.ts'

/** Stands for a value that is not known. 0 would be a claim. */
export const UNKNOWN = '-'

const NUMBERS = new Intl.NumberFormat('en', { maximumFractionDigits: 1 })
const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB']

export function isKnown<Value>(value: Maybe<Value>): value is Value {
  return value !== undefined && value !== null
}

/** The sum of the known values. Undefined if there are values, and none is known. */
export function sumOf(values: Maybe<readonly Maybe<number>[]>): number | undefined {
  const known = values?.filter(isKnown)
  if (!known || (known.length === 0 && values?.length !== 0)) return undefined
  return known.reduce((sum, value) => sum + value, 0)
}

export function numberText(value: Maybe<number>): string {
  if (!isKnown(value)) return UNKNOWN
  return NUMBERS.format(Math.abs(value) < 10 ? value : Math.round(value))
}

export function percentText(value: Maybe<number>): string {
  return isKnown(value) ? `${Math.round(value)} %` : UNKNOWN
}

export function bytesText(bytes: Maybe<number>): string {
  if (!isKnown(bytes)) return UNKNOWN
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), BYTE_UNITS.length - 1)
  return `${numberText(bytes / 1024 ** power)} ${BYTE_UNITS[power]}`
}

export function secondsText(seconds: Maybe<number>): string {
  if (!isKnown(seconds)) return UNKNOWN
  if (seconds < 120) return t('{count} s', { count: numberText(seconds) })
  if (seconds < 2 * 3600) return t('{count} min', { count: numberText(seconds / 60) })
  if (seconds < 2 * 86_400) return t('{count} h', { count: numberText(seconds / 3600) })
  return t('{count} d', { count: numberText(seconds / 86_400) })
}

/** `2026-11-26 18:00:00` in the time zone of the browser. */
export function timeText(ms: Maybe<number>, precision: 'seconds' | 'milliseconds' = 'seconds'): string {
  const local = new Date((ms ?? Number.NaN) - new Date(ms ?? 0).getTimezoneOffset() * 60_000)
  // clients choose some times
  if (Number.isNaN(local.getTime())) return UNKNOWN
  return local
    .toISOString()
    .replace('T', ' ')
    .slice(0, precision === 'seconds' ? -5 : -1)
}

export function flagText(value: Maybe<boolean>): string {
  if (!isKnown(value)) return UNKNOWN
  return value ? t('Yes') : t('No')
}

export function timeZone(): string {
  return Intl.DateTimeFormat().resolvedOptions().timeZone
}

/** Converts the times in a sentence of the server, which are in UTC. */
export function withLocalTimes(sentence: string): string {
  return sentence.replace(/\d{4}-\d\d-\d\dT[\d:.]{8,12}Z/g, (time) => timeText(Date.parse(time)))
}
