import { isUtf8 } from 'node:buffer'
import { MqError } from '../../../../../base/errors.ts'
import { writtenJson } from '../../../../../base/written/json.ts'
import {
  encodingOf,
  MISREAD,
  Places,
  SAVE_AS_UTF8,
  type WrittenFile,
  writtenText,
} from '../../../../../base/written/text.ts'
import type { FastJson } from '../../../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import { exceededLimitOf } from '../../../../../protocol/json/json-shape.ts'
import type { Table } from '../../../model/types/table.ts'

/** Definitions of 32 MiB have about this many. */
const VALUES_MAX = 2_000_000

/**
 * Reads a JSON object in any encoding that editors and shells write.
 * @throws MqError with the position, but without the text, which can have passwords
 */
export function readJson(file: WrittenFile): WatchedFields {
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
  return new WatchedFields(writtenJson(text, fault) as FastJson, file.path)
}

/** Knows which of its fields no code has asked for. These have no effect. */
export class WatchedFields extends JsonFields {
  /** With the objects that `objectAt` has returned. */
  readonly #asked = new Map<string, WatchedFields | undefined>()

  override raw(name: string): FastJson {
    this.#asked.set(name, this.#asked.get(name))
    return super.raw(name)
  }

  watch(name: string, { whole }: JsonFields): WatchedFields {
    const inner = this.#asked.get(name) ?? new WatchedFields(whole, name)
    this.#asked.set(name, inner)
    return inner
  }

  /** Without empty values, and without `name` and `vhost`, which clients repeat from the path. */
  unasked(): string[] {
    return Object.entries(this.whole).flatMap(([name, value]) => {
      if (this.#asked.has(name))
        return (this.#asked.get(name)?.unasked() ?? []).map((each) => `${name}.${each}`)
      const isEmpty = value instanceof Object ? Object.keys(value).length === 0 : !value
      return isEmpty || name === 'name' || name === 'vhost' ? [] : name.slice(0, 100)
    })
  }
}

/** For an object whose fields are read one by one. */
export function objectAt(fields: JsonFields, name: string): JsonFields {
  const inner = unwatchedAt(fields, name)
  return fields instanceof WatchedFields ? fields.watch(name, inner) : inner
}

/** Erlang writes some tables as lists of pairs, and so an empty one as `[]`. */
export function unwatchedAt(fields: JsonFields, name: string): JsonFields {
  const value: FastJson = fields.raw(name) ?? {}
  const isPairs =
    Array.isArray(value) && value.every((pair) => Array.isArray(pair) && typeof pair[0] === 'string')
  return new JsonFields(isPairs ? Object.fromEntries<FastJson>(value) : value, name)
}

export function tableAt(fields: JsonFields, name: string): Table {
  // all of it comes from `JSON.parse`
  return unwatchedAt(fields, name).whole as Table
}

/** Before RabbitMQ 3.9, tags were one text with commas. */
export function tagsOf(fields: JsonFields): string[] {
  const given = fields.raw('tags')
  return (typeof given === 'string' ? given.split(',') : fields.texts('tags')).flatMap(
    (tag) => tag.trim() || [],
  )
}
