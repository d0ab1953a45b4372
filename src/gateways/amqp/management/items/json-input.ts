import { isUtf8 } from 'node:buffer'
import { MqError, messageOf } from '../../../../base/errors.ts'
import {
  encodingOf,
  MISREAD,
  Places,
  SAVE_AS_UTF8,
  type WrittenFile,
  writtenText,
} from '../../../../base/written/text.ts'
import type { Table } from '../../../../broker/exchanges/model/table.ts'
import type { FastJson } from '../../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { exceededLimitOf } from '../../../../protocol/json/json-shape.ts'

/** Definitions of 32 MiB have about this many. */
const VALUES_MAX = 2_000_000

/**
 * Reads a JSON object in any encoding that editors and shells write.
 * @throws MqError with the position, but without the text, which can have passwords
 */
export function readJson(file: WrittenFile): JsonFields {
  const text = writtenText(file)
  const fault = (problem: string, at = -1): MqError =>
    new MqError(file.kind, `${file.path}${at >= 0 ? `:${new Places(text).of(at)}` : ''}: ${problem}`)
  if (text.includes(MISREAD) && !isUtf8(file.content)) throw fault(SAVE_AS_UTF8, text.indexOf(MISREAD))
  const limit = exceededLimitOf(
    encodingOf(file.content) === 'utf-8' ? file.content : Buffer.from(text),
    VALUES_MAX,
  )
  if (limit) throw fault(`JSON may have ${limit}`)
  if (!/^\s*\{/.test(text)) throw fault('a JSON object must begin with {', text.search(/\S/))
  try {
    return new JsonFields(JSON.parse(text), file.path)
  } catch (error) {
    const at = Number(/position (\d+)/.exec(messageOf(error))?.[1])
    throw fault('invalid JSON. Look for a comment, a comma before a bracket, or a missing end', at)
  }
}

/** Erlang writes some tables as lists of pairs, and so an empty one as `[]`. */
export function objectAt(fields: JsonFields, name: string): JsonFields {
  const value: FastJson = fields.raw(name) ?? {}
  const isPairs =
    Array.isArray(value) && value.every((pair) => Array.isArray(pair) && typeof pair[0] === 'string')
  return new JsonFields(isPairs ? Object.fromEntries<FastJson>(value) : value, name)
}

export function tableAt(fields: JsonFields, name: string): Table {
  // all of it comes from `JSON.parse`
  return objectAt(fields, name).whole as Table
}

/** Before RabbitMQ 3.9, tags were one text with commas. */
export function tagsOf(fields: JsonFields): string[] {
  const given = fields.raw('tags')
  return (typeof given === 'string' ? given.split(',') : fields.texts('tags')).flatMap(
    (tag) => tag.trim() || [],
  )
}
