import { basename } from 'node:path'
import protobuf from 'protobufjs'
import type { DecodeBudget, DecodeResult } from './body-schemas.ts'
import { decodeError } from './budget.ts'
import { BUILT_IN_FILES } from './protobuf-built-ins.ts'
import { addFile, invalidSchemaError, type MessageOutline } from './protobuf-file.ts'
import { readMessage } from './protobuf-reader.ts'
import { SCHEMA_FILES_MAX, type Schema, type SchemaText } from './schema.ts'

/** Matches the Google and Confluent imports that registries have built in, so that users often do not supply them. */
const BUILT_IN = /^(google|confluent)\//

const MESSAGE_INDEXES_MAX = 32

/** Field count limits, because the time that protobufjs needs for a message is quadratic in its fields. */
const [MESSAGE_FIELDS_MAX, FIELDS_MAX] = [2000, 10_000]

/**
 * @param imported returns undefined for a file that does not exist
 * @param typeName the message of plain bodies. Default: the only one of the file
 * @throws MqError
 */
export function protobufSchema(
  main: SchemaText,
  imported: (name: string) => SchemaText | undefined,
  typeName?: string,
): Schema {
  const root = new protobuf.Root()
  const messages = limitingFields(() => {
    const { imports, messages } = addFile(main, root)
    addImports(root, { main, imports }, imported)
    return messages
  })
  try {
    readUnknownTypesAsBytes(root, root)
    // Drop unresolved extensions. Custom options leave them behind, and decoding does not need them.
    root.deferred = []
    root.resolveAll()
  } catch (cause) {
    throw invalidSchemaError(main, cause)
  }
  return {
    decodePlain(bytes, allowance) {
      const names = messages.map(({ name }) => name)
      const type =
        typeName === undefined ? names.length === 1 && root.lookup(`.${names[0]}`) : root.lookup(typeName)
      if (type instanceof protobuf.Type) return decodeMessage(type, bytes, allowance)
      throw decodeError(
        `set type to one of the messages of ${basename(main.name)}: ${names.join(', ') || 'none'}`,
      )
    },
    decodeFramed(bytes, allowance) {
      const reader = protobuf.Reader.create(bytes)
      const type = root.lookupType(`.${indexedMessage(messages, reader).name}`)
      return decodeMessage(type, bytes.subarray(reader.pos), allowance)
    },
  }
}

/** Enforces the field limits during `parse` by patching `Type.add`, which all fields pass: protobufjs has no hook. */
function limitingFields<Result>(parse: () => Result): Result {
  const { prototype } = protobuf.Type
  const { add } = prototype
  const counts = new Map<protobuf.Type, number>()
  let sum = 0
  prototype.add = function (object) {
    if (object instanceof protobuf.Field) {
      const count = (counts.get(this) ?? 0) + 1
      counts.set(this, count)
      if (count > MESSAGE_FIELDS_MAX)
        throw decodeError(`${this.name} has more than ${MESSAGE_FIELDS_MAX} fields`)
      if (++sum > FIELDS_MAX) throw decodeError(`it has more than ${FIELDS_MAX} fields`)
    }
    return add.call(this, object)
  }
  try {
    return parse()
  } finally {
    prototype.add = add
  }
}

function decodeMessage(type: protobuf.Type, bytes: Buffer, allowance: DecodeBudget): DecodeResult {
  return { format: 'protobuf', type: type.fullName.slice(1), value: readMessage(type, bytes, allowance, 0) }
}

/**
 * Reads Confluent's message indexes (a count, then a position per nesting level; none means [0]) and finds the type.
 */
function indexedMessage(messages: readonly MessageOutline[], reader: protobuf.Reader): MessageOutline {
  const count = reader.sint32()
  if (count < 0 || count > MESSAGE_INDEXES_MAX) throw decodeError(`it announces ${count} message indexes`)
  const [first = 0, ...inner] = Array.from({ length: count }, () => reader.sint32())
  let type = messages[first]
  for (const index of inner) type = type?.nested[index]
  if (!type) throw decodeError(`there is no message with the indexes ${[first, ...inner].join(', ')}`)
  return type
}

function addImports(
  root: protobuf.Root,
  { main, imports }: { readonly main: SchemaText; readonly imports: readonly string[] },
  imported: (name: string) => SchemaText | undefined,
): void {
  const names = new Set(imports)
  const added = new Set([main.name])
  // Imports that are added to `names` inside this loop are visited too.
  for (const name of names) {
    if (names.size > SCHEMA_FILES_MAX)
      throw decodeError(`${basename(main.name)} has more than ${SCHEMA_FILES_MAX} imports`)
    const common = BUILT_IN.test(name) && protobuf.common.get(name)
    if (common) {
      root.addJSON(common.nested ?? {})
      continue
    }
    const file = imported(name) ?? stubImport(name, main)
    if (added.has(file.name)) continue
    added.add(file.name)
    for (const each of addFile(file, root).imports) names.add(each)
  }
}

/** A stub for a missing Google or Confluent import. Most declare only options; their messages are read as bytes. */
function stubImport(name: string, main: SchemaText): SchemaText {
  if (BUILT_IN.test(name)) return { name, text: BUILT_IN_FILES.get(name) ?? '' }
  throw decodeError(`${basename(main.name)} needs the import ${name}, which was not found`)
}

function readUnknownTypesAsBytes(root: protobuf.Root, object: protobuf.ReflectionObject): void {
  if (object instanceof protobuf.Field && /^\.?(google|confluent)\./.test(object.type))
    if (!root.lookup(object.type)) object.type = 'bytes'
  if (object instanceof protobuf.Type)
    for (const each of object.fieldsArray) readUnknownTypesAsBytes(root, each)
  if (object instanceof protobuf.Namespace)
    for (const each of object.nestedArray) readUnknownTypesAsBytes(root, each)
}
