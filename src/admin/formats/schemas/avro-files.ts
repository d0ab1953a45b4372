import { basename } from 'node:path'
import { messageOf } from '../../../base/errors.ts'
import { parseUserJson } from '../../../base/written/json.ts'
import { LineIndex, REPLACEMENT_CHAR, SAVE_AS_UTF8 } from '../../../base/written/text.ts'
import type { AvroImports } from './avro-imports.ts'
import { AvroNames } from './avro-names.ts'
import { decodeError } from './budget.ts'
import type { SchemaText } from './schema.ts'

const TYPES_MAX = 10_000
const NAME_LENGTH_MAX = 1000
const PRIMITIVE_TYPE_PATTERN = /^(null|boolean|int|long|float|double|bytes|string)$/
const NAMED_TYPE_KINDS = /^(record|error|enum|fixed)$/

/** Matches strings, and the comments that Java's Avro allows. Unterminated ones match too, to keep the time linear. */
const STRING_OR_COMMENT = /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/[^\n\r]*|\/\*.*?(?:\*\/|$)/gs

interface Definition {
  readonly schema: object
  readonly file: string
}

/** Named Avro types, keyed by the generated name that stands in for their full name in the avsc library. */
type Definitions = Map<string, Definition>

/** The schema file being parsed, and the map that receives its named types. */
interface ParseTarget {
  readonly file: string
  readonly defined: Definitions
}

/**
 * Turns the texts of a schema into input for avsc, with only what reading needs.
 * Defaults are left out: a writer's schema needs none, and avsc refuses some that Java accepts.
 */
export class AvroFiles {
  readonly names = new AvroNames()
  readonly #imports: AvroImports | undefined
  readonly #defined: Definitions = new Map()
  readonly #definitionsByFile = new Map<string, Definitions>()
  #typeCount = 0

  constructor(imports: AvroImports | undefined) {
    this.#imports = imports
  }

  /** Parses a schema file, registers its named types, and returns its schema. @throws MqError */
  add({ name, text }: SchemaText, defined = this.#defined): unknown {
    const file = basename(name)
    try {
      const json = text.replace(STRING_OR_COMMENT, (part) =>
        part[0] === '"' ? part : part.replace(/[^\n]/g, ' '),
      )
      const schema = parseUserJson(json, (problem, at) =>
        decodeError(`line ${new LineIndex(text).of(at)}: ${problem}`),
      )
      return this.#convertType(schema, '', { defined, file })
    } catch (cause) {
      throw decodeError(`${file} is not a valid Avro schema: ${messageOf(cause)}`, cause)
    }
  }

  /** @throws MqError */
  definitionOf(name: string): object {
    if (!this.#defined.has(name)) this.#import(name)
    const found = this.#defined.get(name)
    if (found) return found.schema
    const advice = this.#imports ? '. Add the folder of its .avsc file to importPaths' : ''
    throw decodeError(`the type ${this.names.originalName(name)} is not defined${advice}`)
  }

  /** Imports a named type from the first folder that defines it. The files in that folder must agree on the type. */
  #import(name: string): void {
    for (const files of this.#imports?.(this.names.originalName(name)) ?? []) {
      const having = files.map((file) => this.#definitionsIn(file)).filter((each) => each.has(name))
      for (const [each, definition] of having[0] ?? []) this.#define(this.#defined, each, definition)
      for (const defined of having) this.#define(this.#defined, name, defined.get(name) as Definition)
      if (having.length > 0) return
    }
  }

  #definitionsIn(file: SchemaText): Definitions {
    const defined: Definitions = this.#definitionsByFile.get(file.name) ?? new Map()
    if (!this.#definitionsByFile.has(file.name)) this.add(file, defined)
    this.#definitionsByFile.set(file.name, defined)
    return defined
  }

  #define(defined: Definitions, name: string, given: Definition): void {
    const before = defined.get(name)
    if (before && JSON.stringify(before.schema) !== JSON.stringify(given.schema))
      throw decodeError(
        `${this.names.originalName(name)} has different definitions in ${before.file} and ${given.file}`,
      )
    if (!before) defined.set(name, given)
  }

  #convertType(schema: unknown, space: string, target: ParseTarget): unknown {
    if (++this.#typeCount > TYPES_MAX) throw decodeError(`it has more than ${TYPES_MAX} types`)
    if (typeof schema === 'string')
      return PRIMITIVE_TYPE_PATTERN.test(schema) ? schema : this.names.substitute(fullNameOf(schema, space))
    if (Array.isArray(schema)) return schema.map((branch) => this.#convertType(branch, space, target))
    const table = tableOf(schema)
    const { type } = table
    if (type === 'array') return { type, items: this.#convertType(table.items, space, target) }
    if (type === 'map') return { type, values: this.#convertType(table.values, space, target) }
    if (type === 'int' || type === 'long' || type === 'bytes') return { type, ...logicalOf(table) }
    if (typeof type === 'string' && PRIMITIVE_TYPE_PATTERN.test(type)) return type
    const isNamed = typeof type === 'string' && NAMED_TYPE_KINDS.test(type)
    return isNamed ? this.#registerNamedType(table, space, target) : this.#convertType(type, space, target)
  }

  /** Registers a named type (Avro specification 1.12, "Names"), and returns the substitute for its name. */
  #registerNamedType(table: Readonly<Record<string, unknown>>, space: string, target: ParseTarget): string {
    const { type, namespace, fields, symbols, size } = table
    const fullName = fullNameOf(nameOf(table.name), typeof namespace === 'string' ? namespace : space)
    const name = this.names.substitute(fullName)
    const inner = fullName.slice(0, Math.max(0, fullName.lastIndexOf('.')))
    const fieldOf = (field: unknown): object => ({
      name: this.names.substitute(nameOf(tableOf(field).name)),
      type: this.#convertType(tableOf(field).type, inner, target),
    })
    const copy = {
      ...{ type, name },
      ...(Array.isArray(fields) && { fields: fields.map(fieldOf) }),
      ...(Array.isArray(symbols) && { symbols: symbols.map((each) => this.names.substitute(nameOf(each))) }),
      ...(type === 'fixed' && typeof size === 'number' && { size, ...logicalOf(table) }),
    }
    this.#define(target.defined, name, { schema: copy, file: target.file })
    return name
  }
}

function fullNameOf(name: string, space: string): string {
  const fullName = space === '' || name.includes('.') ? name : `${space}.${name}`
  // Limit the name length, because every type inside a namespace repeats the namespace.
  if (fullName.length > NAME_LENGTH_MAX)
    throw decodeError(`a full name has more than ${NAME_LENGTH_MAX} characters`)
  return fullName
}

/** Extracts an Avro schema's logical type attributes: `logicalType` and `scale`. */
function logicalOf({ logicalType, scale = 0 }: Readonly<Record<string, unknown>>): object {
  return typeof logicalType === 'string'
    ? { logicalType: 'logical', meaning: logicalType, scale: Number(scale) }
    : {}
}

function tableOf(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) throw decodeError('a "type" is missing')
  return value as Record<string, unknown>
}

function nameOf(name: unknown): string {
  if (typeof name === 'string' && name.includes(REPLACEMENT_CHAR)) throw decodeError(SAVE_AS_UTF8)
  if (typeof name === 'string') return name
  throw decodeError(name === undefined ? 'a name is missing' : `${JSON.stringify(name)} is not a valid name`)
}
