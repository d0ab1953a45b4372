import type { Steps } from '../../base/steps.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { LazyList, mapped } from '../../protocol/json/lazy-json.ts'
import type { LargeMetadataTable } from './metadata.ts'

/** How a table is stored. See `JournaledTable` for the first three. */
export interface KeyedForm<Value> {
  readonly fileName: string
  readonly journalKind: string
  readonly isVital: boolean
  /** @throws MqError badBody */
  read(fields: JsonFields): Value
  write(value: Value): FastJsonObject
}

/**
 * A table of values by a text. Each change is one line of the journal. A value must not be changed after
 * `set`, because files are written in slices. It has no file before its first entry.
 */
export class KeyedTable<Value> implements LargeMetadataTable {
  readonly fileName: string
  readonly journalKind: string
  readonly isVital: boolean
  isUnused = true
  onChange: (text: string) => void = () => undefined
  /**
   * Called for changes that come from a file, the journal or another broker.
   * @param key undefined if the whole content was replaced
   */
  onLoaded: (key: string | undefined) => void = () => undefined
  readonly #form: KeyedForm<Value>
  #entries = new Map<string, Value>()

  constructor(form: KeyedForm<Value>) {
    this.fileName = form.fileName
    this.journalKind = form.journalKind
    this.isVital = form.isVital
    this.#form = form
  }

  get all(): ReadonlyMap<string, Value> {
    return this.#entries
  }

  get(key: string): Value | undefined {
    return this.#entries.size === 0 ? undefined : this.#entries.get(key)
  }

  set(key: string, value: Value): void {
    this.isUnused = false
    this.#entries.set(key, value)
    this.onChange(writeFastJson({ key, value: this.#form.write(value) }))
  }

  delete(key: string): void {
    if (this.#entries.delete(key)) this.onChange(writeFastJson({ key }))
  }

  *prepare(content: Buffer): Steps<() => void> {
    const fields = yield* JsonFields.readingFile(content, this.fileName)
    const entries = new Map<string, Value>()
    yield* fields.readingObjects('entries', (entry) =>
      entries.set(entry.text('key'), this.#form.read(entry.object('value'))),
    )
    return () => {
      this.isUnused = false
      this.#entries = entries
      this.onLoaded(undefined)
    }
  }

  replay(text: string): void {
    const fields = JsonFields.ofFile(Buffer.from(text), this.fileName)
    const key = fields.text('key')
    const value = fields.optionalObject('value')
    this.isUnused = false
    if (value) this.#entries.set(key, this.#form.read(value))
    else this.#entries.delete(key)
    this.onLoaded(key)
  }

  content(): FastJsonObject {
    const entries = mapped([...this.#entries], ([key, value]) => ({ key, value: this.#form.write(value) }))
    return { entries: new LazyList(entries) }
  }
}
