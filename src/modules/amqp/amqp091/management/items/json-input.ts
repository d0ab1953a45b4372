import { isUtf8 } from 'node:buffer'
import { MqError } from '../../../../../base/errors.ts'
import { parseUserJson } from '../../../../../base/written/json.ts'
import {
  decodeUserText,
  encodingOf,
  LineIndex,
  REPLACEMENT_CHAR,
  SAVE_AS_UTF8,
  type UserFile,
} from '../../../../../base/written/text.ts'
import type { FastJson } from '../../../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import { exceededLimitOf } from '../../../../../protocol/json/json-shape.ts'
import type { Table } from '../../../model/types/table.ts'

/** The most JSON values in one input. A definitions file of 32 MiB has about this many. */
const VALUES_MAX = 2_000_000

/**
 * Parses a JSON object in any text encoding that editors and shells write.
 * @throws MqError with the position but not the text, which can contain passwords
 */
export function readJson(file: UserFile): WatchedFields {
  const text = decodeUserText(file)
  const fault = (problem: string, at = -1): MqError =>
    new MqError(file.kind, `${file.path}${at >= 0 ? `:${new LineIndex(text).of(at)}` : ''}: ${problem}`)
  if (text.includes(REPLACEMENT_CHAR) && !isUtf8(file.content))
    throw fault(SAVE_AS_UTF8, text.indexOf(REPLACEMENT_CHAR))
  const limit = exceededLimitOf(
    encodingOf(file.content) === 'utf-8' ? file.content : Buffer.from(text),
    VALUES_MAX,
  )
  if (limit) throw fault(`JSON may have ${limit}`)
  if (!/^\s*\{/.test(text)) throw fault('a JSON object must begin with {', text.search(/\S/))
  return new WatchedFields(parseUserJson(text, fault) as FastJson, file.path)
}

/** Tracks which JSON fields were read, so that unused fields can be reported. */
export class WatchedFields extends JsonFields {
  /** The fields that were read, with the nested trackers that `objectAt` has returned. */
  readonly #readFields = new Map<string, WatchedFields | undefined>()

  override raw(name: string): FastJson {
    this.#readFields.set(name, this.#readFields.get(name))
    return super.raw(name)
  }

  watch(name: string, { whole }: JsonFields): WatchedFields {
    const inner = this.#readFields.get(name) ?? new WatchedFields(whole, name)
    this.#readFields.set(name, inner)
    return inner
  }

  /** Lists the unread fields, except empty ones and `name` and `vhost`, which clients repeat from the path. */
  unreadFields(): string[] {
    return Object.entries(this.whole).flatMap(([name, value]) => {
      if (this.#readFields.has(name))
        return (this.#readFields.get(name)?.unreadFields() ?? []).map((each) => `${name}.${each}`)
      const isEmpty = value instanceof Object ? Object.keys(value).length === 0 : !value
      return isEmpty || name === 'name' || name === 'vhost' ? [] : name.slice(0, 100)
    })
  }
}

/** Returns a nested object, and tracks which of its fields are read. */
export function objectAt(fields: JsonFields, name: string): JsonFields {
  const inner = unwatchedAt(fields, name)
  return fields instanceof WatchedFields ? fields.watch(name, inner) : inner
}

/** Returns a nested object without tracking. Erlang writes some as lists of pairs, and an empty one as `[]`. */
export function unwatchedAt(fields: JsonFields, name: string): JsonFields {
  const value: FastJson = fields.raw(name) ?? {}
  const isPairs =
    Array.isArray(value) && value.every((pair) => Array.isArray(pair) && typeof pair[0] === 'string')
  return new JsonFields(isPairs ? Object.fromEntries<FastJson>(value) : value, name)
}

export function tableAt(fields: JsonFields, name: string): Table {
  // The cast is safe, because all values come from `JSON.parse`.
  return unwatchedAt(fields, name).whole as Table
}

/** Reads a user's tags. Before RabbitMQ 3.9, they were one comma-separated string. */
export function tagsOf(fields: JsonFields): string[] {
  const given = fields.raw('tags')
  return (typeof given === 'string' ? given.split(',') : fields.texts('tags')).flatMap(
    (tag) => tag.trim() || [],
  )
}
