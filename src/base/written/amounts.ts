import { type Bounds, integerOf } from './values.ts'

const UNIT_MS: ReadonlyMap<string, number> = new Map([
  ['ms', 1],
  ['s', 1000],
  ['m', 60_000],
  ['h', 3_600_000],
  ['d', 86_400_000],
])

/** Bytes per unit. kB and MB are missing on purpose: people use them for both 1000 and 1024. */
const UNIT_BYTES: ReadonlyMap<string, number> = new Map([
  ['B', 1],
  ['KiB', 1024],
  ['MiB', 1024 ** 2],
  ['GiB', 1024 ** 3],
  ['TiB', 1024 ** 4],
])

/** Milliseconds of `250ms`, `10s`, `10m`, `1.5h` or `3d`; undefined for any other text. */
export function durationMsOf(text: string): number | undefined {
  return scaled(text, UNIT_MS)
}

/** Bytes of `512B`, `64KiB`, `4MiB` or `1.5GiB`; undefined for any other text. */
export function sizeBytesOf(text: string): number | undefined {
  // Also accept Kubernetes' spelling without the B, such as 256Mi.
  return scaled(text.replace(/i$/, 'iB'), UNIT_BYTES)
}

/** A rounded size for people, such as `512 B` or `1.5 GiB`. */
export function sizeText(bytes: number): string {
  const [unit, factor] = [...UNIT_BYTES].findLast(([, each]) => each <= bytes) ?? ['B', 1]
  return `${Number((bytes / factor).toFixed(1))} ${unit}`
}

function scaled(text: string, units: ReadonlyMap<string, number>): number | undefined {
  const [, whole, fraction = '', unit = ''] = /^(\d+)(?:\.(\d+))? ?([A-Za-z]+)$/.exec(text) ?? []
  const factor = units.get(unit)
  // Scale the digits as an integer, because 1.1 * 3600000 is not exact in floating point.
  return factor === undefined ? undefined : (Number(whole + fraction) * factor) / 10 ** fraction.length
}

/** Bounds of an integer, and what it counts: `bytes`, a unit of time such as `ms`, or anything else. */
export interface AmountBounds extends Bounds {
  readonly unit?: string
}

/**
 * Like `integerOf`. A size or a duration may also have a unit of its own: `3d` is 72 if the unit of the
 * bounds is `h`.
 */
export function amountOf(text: string, bounds: AmountBounds): number | undefined {
  const { unit = '' } = bounds
  const amount = unit === 'bytes' ? sizeBytesOf(text) : durationMsOf(text)
  const per = unit === 'bytes' ? 1 : UNIT_MS.get(unit)
  return integerOf(amount === undefined || per === undefined ? text : String(amount / per), bounds)
}

/** Describes the values that `amountOf` accepts, for the error about an invalid text. */
export function amountForm(text: string, { max, min, unit = '' }: AmountBounds): string {
  const plain = `an integer from ${min} to ${max}${unit ? ` (${unit})` : ''}`
  const units = unit === 'bytes' ? UNIT_BYTES : UNIT_MS
  const hasUnit = (unit === 'bytes' || units.has(unit)) && /\d ?[a-z]+$/i.test(text)
  return hasUnit ? `${plain}, or as much with one of the units ${[...units.keys()].join(', ')}` : plain
}
