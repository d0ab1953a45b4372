import { basename } from 'node:path'
import avro from 'avsc'
import { messageOf } from '../../base/errors.ts'
import { AvroReader, Logical } from './avro-reader.ts'
import { spend, undecodable } from './budget.ts'
import { hexText } from './readable-values.ts'
import type { Schema, SchemaText } from './schema.ts'

const NAME = /^[A-Za-z_]\w*(\.[A-Za-z_]\w*)*$/
const TYPES_MAX = 10_000
const KINDS = /^(null|boolean|int|long|float|double|bytes|string|record|error|enum|array|map|fixed)$/

/**
 * @param references each after those that it refers to
 * @param typeName chooses one of the named types. Default: the whole schema
 * @throws MqError
 */
export function avroSchema(main: SchemaText, references: readonly SchemaText[], typeName?: string): Schema {
  const registry: Record<string, avro.Type> = Object.create(null)
  const count = { types: 0 }
  const parse = ({ name, text }: SchemaText): avro.Type => {
    try {
      const options = { registry, wrapUnions: true, logicalTypes: { logical: Logical } }
      return avro.Type.forSchema(checked(JSON.parse(text), count) as avro.Schema, options)
    } catch (cause) {
      throw undecodable(`${basename(name)} is not a valid Avro schema: ${messageOf(cause)}`, cause)
    }
  }
  for (const reference of references) parse(reference)
  const whole = parse(main)
  const root = typeName === undefined ? whole : registry[typeName]
  if (!root) throw undecodable(`${basename(main.name)} has no type ${typeName}`)
  const about = { format: 'avro', type: root.name ?? root.branchName ?? 'union' } as const
  const plain: Schema['plain'] = (bytes, allowance) => ({
    ...about,
    value: new AvroReader(bytes, allowance).whole(root),
  })
  return {
    plain,
    framed(bytes, allowance) {
      // Confluent's serializers write these without their length
      if (root.typeName !== 'bytes') return plain(bytes, allowance)
      spend(allowance, 2 * bytes.length)
      return { ...about, value: hexText(bytes) }
    },
  }
}

/**
 * Copies only what reading needs. avsc compiles a constructor from the names of each record, so it gets no
 * text but identifiers. Defaults are left out: a writer's schema needs none, and avsc refuses some that Java accepts.
 */
function checked(schema: unknown, count: { types: number }): unknown {
  if (++count.types > TYPES_MAX) throw undecodable(`it has more than ${TYPES_MAX} types`)
  if (typeof schema === 'string') return nameOf(schema)
  if (Array.isArray(schema)) return schema.map((branch) => checked(branch, count))
  const { type, name, namespace, fields, symbols, items, values, size } = tableOf(schema)
  if (typeof type !== 'string' || !KINDS.test(type)) return checked(type, count)
  const fieldOf = (field: unknown): object => ({
    name: nameOf(tableOf(field).name),
    type: checked(tableOf(field).type, count),
  })
  return {
    type,
    ...(/^(record|error|enum|fixed)$/.test(type) && { name: nameOf(name) }),
    ...(typeof namespace === 'string' && { namespace: namespace && nameOf(namespace) }),
    ...(Array.isArray(fields) && { fields: fields.map(fieldOf) }),
    ...(Array.isArray(symbols) && { symbols: symbols.map(nameOf) }),
    ...(type === 'array' && { items: checked(items, count) }),
    ...(type === 'map' && { values: checked(values, count) }),
    ...(typeof size === 'number' && { size }),
    ...(/^(int|long|bytes|fixed)$/.test(type) && logicalOf(tableOf(schema))),
  }
}

/** The attributes that `Logical` reads. */
function logicalOf({ logicalType, scale = 0 }: Readonly<Record<string, unknown>>): object {
  return typeof logicalType === 'string'
    ? { logicalType: 'logical', meaning: logicalType, scale: Number(scale) }
    : {}
}

function tableOf(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) throw undecodable('a "type" is missing')
  return value as Record<string, unknown>
}

function nameOf(name: unknown): string {
  if (typeof name === 'string' && NAME.test(name)) return name
  throw undecodable(name === undefined ? 'a name is missing' : `${JSON.stringify(name)} is not a valid name`)
}
