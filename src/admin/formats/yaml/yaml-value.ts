import { type Document, isMap, isScalar, isSeq, type Node } from 'yaml'
import { MqError } from '../../../base/errors.ts'
import { nearestName } from '../../../base/written/nearest-name.ts'
import { terminalText } from '../../../base/written/terminal-text.ts'
import { SAVE_AS_UTF8, type UserFile } from '../../../base/written/text.ts'
import { type Bounds, booleanOf, integerOf, wordOf } from '../../../base/written/values.ts'
import { offsetOf, YamlFile } from './yaml-file.ts'

const NULL_PATTERN = /^(|~|null|Null|NULL)$/
const NUMBER = /^([-+]?\d+(\.\d*)?(e[-+]?\d+)?|0x[\da-f]+|0o[0-7]+)$/i

const NO_COLON = 'a key needs a colon and a space after it. Put a value with a comma in quotes'

/** The longest key name that an error message quotes. */
const NAME_LENGTH_MAX = 100

/** A YAML value as plain strings, arrays and objects, without source positions. */
export type PlainValue = string | null | readonly PlainValue[] | { readonly [name: string]: PlainValue }

/**
 * Reads a file of YAML or JSON.
 * @throws MqError
 */
export function readYaml(file: UserFile): YamlValue {
  const parsed = new YamlFile(file)
  const node = parsed.resolve(parsed.contents)
  return new YamlValue(parsed, node, '', node ? offsetOf(node) : 0)
}

/**
 * A value in a YAML or JSON file. The caller chooses which type to read it as. Methods throw MqError with file, line
 * and column, and never with the value, which may be a secret.
 */
export class YamlValue {
  readonly #file: YamlFile
  readonly #node: Node | undefined
  /** The key path of this value, such as `topics.orders`. */
  readonly #name: string
  /** Position in the file. For a value with a key, the position of the key. */
  readonly #offset: number

  constructor(file: YamlFile, node: Node | undefined, name: string, offset: number) {
    this.#file = file
    this.#node = node
    this.#name = name
    this.#offset = offset
  }

  /** The YAML document that contains this value, for edits that keep the file's comments. */
  get document(): Document {
    return this.#file.document
  }

  /** The value's position in the file, as `line:column`. */
  get place(): string {
    return this.#file.placeOf(this.#offset)
  }

  get kind(): 'nothing' | 'text' | 'list' | 'table' {
    const node = this.#node
    if (isMap(node)) return 'table'
    if (isSeq(node)) return 'list'
    if (!isScalar(node)) return 'nothing'
    return node.type === 'PLAIN' && NULL_PATTERN.test(String(node.value)) ? 'nothing' : 'text'
  }

  /** This list or mapping; undefined if its key is missing. Throws if the key has no value, a likely mistake. */
  get whole(): YamlValue | undefined {
    if (this.#node && !this.given)
      throw this.error('has no value. Write [] or {} to empty it, or remove the key to keep it')
    return this.given
  }

  /** This value, or undefined if its key is missing or has no value. */
  get given(): YamlValue | undefined {
    return this.kind === 'nothing' ? undefined : this
  }

  /** Reads a string, even if it has the replacement character that marks wrongly decoded text. */
  uncheckedText(): string {
    if (this.kind === 'text' && isScalar(this.#node)) return String(this.#node.value)
    throw this.#wrongTypeError('one value')
  }

  text(): string {
    const text = this.uncheckedText()
    if (this.#file.isDamaged(text)) throw this.error(`cannot be read: ${SAVE_AS_UTF8}`)
    return text
  }

  /** Reads a boolean. Also accepts `yes`, `on`, `no` and `off`, like the YAML 1.1 that RocketMQ reads. */
  flag(): boolean {
    const text = this.kind === 'text' ? this.text().trim() : ''
    const value = booleanOf(text.replace(/^(yes|on)$/i, 'true').replace(/^(no|off)$/i, 'false'))
    if (value === undefined) throw this.#wrongTypeError('true or false')
    return value
  }

  /** Reads a value as a string, converting a number such as 0x10 or 4e6 to plain decimal. */
  numberText(): string {
    const text = this.text().trim()
    return NUMBER.test(text) ? String(Number(text)) : text
  }

  integer(bounds: Bounds): number {
    const value = this.kind === 'text' ? integerOf(this.numberText(), bounds) : undefined
    if (value === undefined) throw this.#wrongTypeError(`an integer from ${bounds.min} to ${bounds.max}`)
    return value
  }

  oneOf<const Word extends string>(words: readonly Word[]): Word {
    const value = this.kind === 'text' ? wordOf(this.text(), words) : undefined
    if (value === undefined) throw this.#wrongTypeError(`one of ${words.join(', ')}`)
    return value
  }

  /** Reads a list. Empty if the value is missing. */
  list(): YamlValue[] {
    const node = this.#node
    if (!isSeq(node) && this.given) throw this.#wrongTypeError('a list, with "- " before each item')
    return (isSeq(node) ? node.items : []).map((item, index) => {
      const found = this.#file.resolve(item)
      const offset = found ? offsetOf(found) : this.#offset
      return new YamlValue(this.#file, found, `${this.#name}[${index}]`, offset)
    })
  }

  /**
   * Reads a mapping. Empty if the value is missing.
   * @param onRepeated gets the error for a duplicate key. Default: throws it
   */
  table(onRepeated: (name: string, error: MqError) => void = refuse): Map<string, YamlValue> {
    const node = this.#node
    if (!isMap(node) && this.given) throw this.#wrongTypeError('a table, with "name: value" in each line')
    const table = new Map<string, YamlValue>()
    for (const pair of isMap(node) ? node.items : []) {
      const key = this.#file.resolve(pair.key)
      const offset = key ? offsetOf(key) : this.#offset
      if (!isScalar(key))
        throw this.#file.error(offset, 'a key must be a name. Put a value with { or [ in quotes')
      // If the colon is missing, the key may contain a secret, so the error does not quote it.
      if (pair.value === null) throw this.#file.error(offset, NO_COLON)
      const name = String(key.value)
      const value = this.#child(name, this.#file.resolve(pair.value), offset)
      if (this.#file.isDamaged(name)) throw value.error(`cannot be read: ${SAVE_AS_UTF8}`)
      if (table.has(name)) onRepeated(name, value.error('is given twice'))
      table.set(name, value)
    }
    return withMerged(table)
  }

  /** Reads a mapping that may have only these keys. */
  fields<const Key extends string>(keys: readonly Key[]): Record<Key, YamlValue> {
    const table = this.table()
    for (const [name, value] of table) {
      if (keys.some((key) => key === name)) continue
      const meant = nearestName(name, keys)
      throw value.error(`is unknown. ${meant ? `Did you mean ${meant}?` : `Known are ${keys.join(', ')}`}`)
    }
    const entries = keys.map((key) => [key, table.get(key) ?? this.#child(key, undefined, this.#offset)])
    return Object.fromEntries(entries) as Record<Key, YamlValue>
  }

  toPlainValue(): PlainValue {
    const { kind } = this
    if (kind === 'list') return this.list().map((item) => item.toPlainValue())
    if (kind === 'table')
      return Object.fromEntries([...this.table()].map(([name, each]) => [name, each.toPlainValue()]))
    return kind === 'text' ? this.text() : null
  }

  /** Reads a value whose type the file decides, as in JSON: a number, `true` or `false` in quotes is a text. */
  toTypedValue(): unknown {
    const { kind } = this
    if (kind === 'list') return this.list().map((item) => item.toTypedValue())
    if (kind === 'table')
      return Object.fromEntries([...this.table()].map(([name, each]) => [name, each.toTypedValue()]))
    if (kind === 'nothing') return null
    const text = this.text()
    const isPlain = isScalar(this.#node) && this.#node.type === 'PLAIN'
    if (isPlain && /^(true|false)$/i.test(text)) return this.flag()
    return isPlain && /^-?\d+(\.\d+)?(e[-+]?\d+)?$/i.test(text) ? Number(text) : text
  }

  /** Runs a function, and adds this value's file position to any MqError that it throws. */
  check<Result>(read: () => Result): Result {
    try {
      return read()
    } catch (error) {
      throw error instanceof MqError ? this.#file.error(this.#offset, error.message) : error
    }
  }

  /** Builds an error about this value. `problem` follows the value's name, such as `is too long`. */
  error(problem: string): MqError {
    return this.#file.error(this.#offset, `${this.#name || 'the content'} ${problem}`)
  }

  #wrongTypeError(expected: string): MqError {
    return this.error(this.given ? `must be ${expected}` : 'is missing')
  }

  #child(key: string, node: Node | undefined, offset: number): YamlValue {
    const name = terminalText(key.slice(0, NAME_LENGTH_MAX))
    return new YamlValue(this.#file, node, this.#name === '' ? name : `${this.#name}.${name}`, offset)
  }
}

function refuse(_: string, error: MqError): never {
  throw error
}

/** Applies the YAML merge key `<<`. The mapping's own entries take precedence over merged ones. */
function withMerged(table: Map<string, YamlValue>): Map<string, YamlValue> {
  const merged = table.get('<<')
  if (!merged) return table
  table.delete('<<')
  for (const each of merged.kind === 'list' ? merged.list() : [merged])
    for (const [name, value] of each.table()) if (!table.has(name)) table.set(name, value)
  return table
}
