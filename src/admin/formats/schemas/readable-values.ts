// Converts Avro and Protobuf values that JSON has no type for.
import { isUtf8 } from 'node:buffer'
import { utcText } from '../../../base/host/utc-text.ts'
import { decodeError } from './budget.ts'

/** The range of times that can be formatted, the years 0 to 9999, in seconds since 1970. */
const [SECONDS_MIN, SECONDS_MAX] = [-62_167_219_200n, 253_402_300_799n]

const DECIMAL_BYTES_MAX = 64
const SCALE_MAX = 200

export function hexText(bytes: Buffer): string {
  return `0x${bytes.toString('hex')}`
}

/** @throws MqError */
export function utf8Text(bytes: Buffer): string {
  if (!isUtf8(bytes)) throw decodeError('a string is not UTF-8')
  return bytes.toString()
}

/** Converts a double for JSON: NaN and the infinities become strings. */
export function doubleValue(value: number): number | string {
  return Number.isFinite(value) ? value : String(value)
}

/** Converts a float to the fewest digits that give the same 32 bits: 0.1 instead of 0.10000000149011612. */
export function floatValue(value: number): number | string {
  for (let digits = 1; digits <= 9 && Number.isFinite(value); digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === value) return short
  }
  return doubleValue(value)
}

/**
 * Formats a time as ISO 8601 in UTC. Undefined outside the years 0 to 9999.
 * @param count units since 1970
 * @param digits decimal places of a second per unit: 3 for milliseconds
 */
export function instantText(count: bigint, digits: number): string | undefined {
  const perSecond = 10n ** BigInt(digits)
  const fraction = ((count % perSecond) + perSecond) % perSecond
  const seconds = (count - fraction) / perSecond
  if (seconds < SECONDS_MIN || seconds > SECONDS_MAX) return undefined
  const start = utcText(Number(seconds) * 1000).slice(0, -'.000Z'.length)
  return fraction === 0n ? `${start}Z` : `${start}.${String(fraction).padStart(digits, '0')}Z`
}

/**
 * Formats a decimal. Undefined if it is larger than any database supports.
 * @param unscaled big-endian, in two's complement
 */
export function decimalText(unscaled: Buffer, scale: number): string | undefined {
  if (unscaled.length > DECIMAL_BYTES_MAX || !Number.isInteger(scale) || Math.abs(scale) > SCALE_MAX)
    return undefined
  const value = BigInt.asIntN(unscaled.length * 8, BigInt(`0x0${unscaled.toString('hex')}`))
  if (scale <= 0) return String(value * 10n ** BigInt(-scale))
  const digits = String(value < 0n ? -value : value).padStart(scale + 1, '0')
  return `${value < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}
