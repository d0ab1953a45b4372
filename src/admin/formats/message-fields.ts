import { MqError } from '../../base/errors.ts'
import { type AmountBounds, amountForm, amountOf } from '../../base/written/amounts.ts'
import { nearestName, plainName } from '../../base/written/nearest-name.ts'
import { terminalText } from '../../base/written/terminal-text.ts'
import type { Message } from '../../client/index.ts'
import { timeMs } from '../option.ts'

const FIELDS = [
  ...['body', 'bodyBase64', 'tag', 'keys', 'hashKey', 'flag'],
  ...['delayLevel', 'delayMs', 'deliverAt', 'properties'],
] as const

/** A message field in an input file: a CSV column or a JSON key. */
export type Field = (typeof FIELDS)[number]

const FIELD_BY_NORMAL_NAME: ReadonlyMap<string, Field> = new Map([
  ...FIELDS.map((field) => [plainName(field), field] as const),
  ['tags', 'tag'],
  ['key', 'keys'],
  ['deliveratms', 'deliverAt'],
])

/** Valid values of `delayLevel`. */
export const DELAY_LEVELS = { min: 1, max: 1000 }

/** A message read from an input file. */
export interface FileMessage extends Omit<Message, 'topic'> {
  /** Messages with the same key go to the same queue. */
  readonly hashKey?: string
}

/** Finds the message field for a column name, ignoring letter case, `_` and spaces. */
export function fieldOf(name: string): Field | undefined {
  return /^[\w -]+$/.test(name) ? FIELD_BY_NORMAL_NAME.get(plainName(name)) : undefined
}

/** Builds the error text for an unknown field. `advice` says what to do if the name is not a typo. */
export function unknownField(name: string, advice: string): string {
  const meant = nearestName(name, FIELDS)
  const next = meant ? `Did you mean ${meant}?` : `Known are ${FIELDS.join(', ')}. ${advice}`
  return `${quotedExcerpt(name)} is unknown. ${next}`
}

/**
 * @param texts values of the fields except `properties`; empty ones count as missing
 * @throws MqError invalidParameter
 */
export function fileMessageOf(
  texts: ReadonlyMap<Field, string>,
  properties: readonly (readonly [string, string])[],
  nowMs: number,
): FileMessage {
  const given = (field: Field): string | undefined => texts.get(field)?.trim() || undefined
  const [tag, keys, hashKey, flag] = [given('tag'), given('keys'), given('hashKey'), given('flag')]
  const [level, delay, at] = [given('delayLevel'), given('delayMs'), given('deliverAt')]
  const filled = properties.filter(([, value]) => value !== '')
  return {
    body: bodyOf(texts.get('body') ?? '', given('bodyBase64')),
    ...(tag && { tag }),
    ...(keys && { keys: keys.split(/\s+/) }),
    ...(hashKey && { hashKey }),
    ...(flag && { flag: numberOf('flag', flag, { min: -(2 ** 31), max: 2 ** 31 - 1 }) }),
    // Treat a delay level of 0 as no delay, because spreadsheets write 0 for an unset number.
    ...nonZero('delayLevel', level, { ...DELAY_LEVELS, min: 0 }),
    ...nonZero('delayMs', delay, { min: 0, max: Number.MAX_SAFE_INTEGER, unit: 'ms' }),
    ...(at && { deliverAtMs: timeOf(at, nowMs) }),
    ...(filled.length > 0 && { properties: Object.fromEntries(filled) }),
  }
}

/**
 * Splits `a=1,b=2`. A comma without a name after it is a part of the value.
 * @param name of the flag or column, for the error
 * @throws MqError invalidParameter
 */
export function propertyPairs(name: string, pairs: string): [string, string][] {
  return pairs.split(/,(?=[^,=]+=)/).map((pair) => {
    const at = pair.indexOf('=')
    if (at <= 0) throw invalidParameterError(`${name} must be name=value, got ${quotedExcerpt(pair)}`)
    return [pair.slice(0, at).trim(), pair.slice(at + 1)]
  })
}

/**
 * The body of a message, from its text or its Base64.
 * @throws MqError invalidParameter
 */
export function bodyOf(text: string, base64: string | undefined): string | Buffer {
  if (base64 === undefined) {
    if (text === '') throw invalidParameterError('body is missing or empty')
    return text
  }
  if (text !== '') throw invalidParameterError('give only one of body and bodyBase64')
  const digits = base64.replace(/\s/g, '').replace(/={1,2}$/, '')
  if (/[^\w+/-]/.test(digits) || digits.length % 4 === 1)
    throw invalidParameterError('bodyBase64 is not Base64')
  return Buffer.from(digits, 'base64')
}

function nonZero(field: Field, text: string | undefined, bounds: AmountBounds): Record<string, number> {
  const value = text === undefined ? 0 : numberOf(field, text, bounds)
  return value === 0 ? {} : { [field]: value }
}

/** Parses an integer. Accepts 3.0 and 3,00, but not 3.000, which is three thousand in many countries. */
function numberOf(field: Field, text: string, bounds: AmountBounds): number {
  const value = amountOf(text.replace(/[.,]00?$/, ''), bounds)
  if (value !== undefined) return value
  throw invalidParameterError(`${field} must be ${amountForm(text, bounds)}, got ${quotedExcerpt(text)}`)
}

function timeOf(text: string, nowMs: number): number {
  // Reject a small number as a time: it is a spreadsheet's day count, not milliseconds since 1970.
  const ms = /^\d{1,9}$/.test(text) ? Number.NaN : timeMs(text, nowMs)
  if (!Number.isNaN(ms)) return ms
  throw invalidParameterError(`deliverAt must be a time such as 2026-12-18 18:00, got ${quotedExcerpt(text)}`)
}

function quotedExcerpt(text: string): string {
  return `"${terminalText(text.slice(0, 60))}"`
}

function invalidParameterError(problem: string): MqError {
  return new MqError('invalidParameter', problem)
}
