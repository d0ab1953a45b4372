import { MqError, messageOf } from '../../../../base/errors.ts'
import { SMALL_BODY_BYTES } from '../../../../base/long-requests.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { checkedTable } from '../../model/rules/value-checks.ts'
import { QUEUE_TYPES, type QueueType } from '../../model/types/definitions.ts'
import type { Table, Value } from '../../model/types/table.ts'
import { DEFAULT_EXCHANGE } from '../../model/types/vhost-reports.ts'

/** The longest name or routing key that AMQP can encode (a short string). */
const SHORT_BYTES_MAX = 255

/** Reads a request field as an AMQP short string. Returns '' if the field is absent. */
export function readShortString(request: Request, field: string): string {
  const text = request.optionalText(field) ?? ''
  if (Buffer.byteLength(text) > SHORT_BYTES_MAX)
    throw invalidFieldError(field, `at most ${SHORT_BYTES_MAX} bytes long`)
  return text
}

export function nameOf(request: Request, field: string): string {
  const name = readShortString(request, field)
  if (name === '') throw invalidFieldError(field, 'a name that is not empty')
  return name
}

export function exchangeOf(request: Request, field = 'exchange'): string {
  const name = readShortString(request, field)
  return name === DEFAULT_EXCHANGE ? '' : name
}

export function readEnumField<Word extends string>(
  request: Request,
  field: string,
  words: readonly Word[],
): Word | undefined {
  const text = request.optionalText(field)
  const word = words.find((each) => each === text)
  if (word !== text) throw invalidFieldError(field, `one of ${words.join(', ')}`)
  return word
}

export function queueTypeOf(request: Request, field: string): QueueType | undefined {
  return readEnumField(request, field, QUEUE_TYPES)
}

export function readCount(
  request: Request,
  field: string,
  max: number = Number.MAX_SAFE_INTEGER,
): number | undefined {
  const count = request.optionalInteger(field, undefined)
  if (count !== undefined && (count < 0 || count > max)) throw invalidFieldError(field, `from 0 to ${max}`)
  return count
}

export function tableOf(request: Request, field: string): Table {
  const text = request.optionalText(field) ?? '{}'
  if (text.length > SMALL_BODY_BYTES)
    throw invalidFieldError(field, `at most ${SMALL_BODY_BYTES} characters long`)
  let value: Value
  try {
    value = JSON.parse(text)
  } catch (error) {
    throw invalidFieldError(field, `valid JSON: ${messageOf(error)}`)
  }
  return checkedTable(field, value)
}

function invalidFieldError(field: string, expected: string): MqError {
  return new MqError('invalidParameter', `${field} must be ${expected}`)
}
