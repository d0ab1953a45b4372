import type { Steps } from '../../../base/steps.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList, mapLazily } from '../../../protocol/json/lazy-json.ts'

export type Entries<Value, Key> = readonly (readonly [Key, Value])[]

/** The format of a `KeyedTable` in the journal and in its file. Decoders throw MqError badBody. */
export interface TableCodec<Value, Key = string> {
  /** @returns a text without line breaks */
  encodeLine(key: Key, value: Value, isDeleted: boolean): string
  /** Decodes a journal line. The value is undefined for a deleted key. */
  decodeLine(text: string): readonly [Key, Value | undefined]
  encodeFile(entries: Entries<Value, Key>): FastJsonObject
  /** Decodes a table file. A table that can be large must return steps. */
  decodeFile(fields: JsonFields): Entries<Value, Key> | Steps<Entries<Value, Key>>
}

export interface ValueCodec<Value> {
  /** Decodes a table value from JSON. @throws MqError badBody */
  read(fields: JsonFields): Value
  write(value: Value): FastJsonObject
}

/** The format for new tables: `{"key":...,"value":{...}}` for each entry. */
export function jsonEntries<Value>({ read, write }: ValueCodec<Value>): TableCodec<Value> {
  return {
    encodeLine: (key, value, isDeleted) => writeFastJson(isDeleted ? { key } : { key, value: write(value) }),
    decodeLine: (text) => {
      const fields = JsonFields.ofFile(Buffer.from(text), 'table entry')
      const value = fields.optionalObject('value')
      return [fields.text('key'), value && read(value)]
    },
    encodeFile: (entries) => ({
      entries: new LazyList(mapLazily(entries, ([key, value]) => ({ key, value: write(value) }))),
    }),
    decodeFile: (fields) =>
      fields.objectsInSteps('entries', (entry) => [entry.text('key'), read(entry.object('value'))] as const),
  }
}
