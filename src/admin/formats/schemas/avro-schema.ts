import { basename } from 'node:path'
import avro from 'avsc'
import { MqError, messageOf } from '../../../base/errors.ts'
import { AvroFiles } from './avro-files.ts'
import type { AvroImports } from './avro-imports.ts'
import { AvroReader, LogicalTypeInfo } from './avro-reader.ts'
import { chargeBudget, decodeError } from './budget.ts'
import { hexText } from './readable-values.ts'
import type { Schema, SchemaText } from './schema.ts'

/**
 * @param typeName chooses one of the named types. Default: the whole schema
 * @param imports finds the types that neither the schema nor its references define
 * @throws MqError
 */
export function avroSchema(
  main: SchemaText,
  references: readonly SchemaText[],
  typeName?: string,
  imports?: AvroImports,
): Schema {
  const files = new AvroFiles(imports)
  const { names } = files
  const registry: Record<string, avro.Type> = Object.create(null)
  const typeOf = (schema: unknown): avro.Type => avro.Type.forSchema(schema as avro.Schema, options)
  const typeHook = (schema: unknown): avro.Type | undefined =>
    names.has(schema) && !registry[schema] ? typeOf(files.definitionOf(schema)) : undefined
  const options = { registry, typeHook, wrapUnions: true, logicalTypes: { logical: LogicalTypeInfo } }
  for (const reference of references) files.add(reference)
  const whole = files.add(main)
  let root: avro.Type
  try {
    root = typeOf(typeName === undefined ? whole : names.substitute(typeName))
  } catch (cause) {
    if (cause instanceof MqError) throw cause
    const problem = names.restore(messageOf(cause))
    throw decodeError(`${basename(main.name)} is not a valid Avro schema: ${problem}`, cause)
  }
  const about = { format: 'avro', type: names.originalName(root.branchName ?? 'union') } as const
  const plain: Schema['decodePlain'] = (bytes, allowance) => ({
    ...about,
    value: new AvroReader(bytes, allowance, names).whole(root),
  })
  return {
    decodePlain: plain,
    decodeFramed(bytes, allowance) {
      // Confluent's serializers write a top-level `bytes` value without its length prefix.
      if (root.typeName !== 'bytes') return plain(bytes, allowance)
      chargeBudget(allowance, 2 * bytes.length)
      return { ...about, value: hexText(bytes) }
    },
  }
}
