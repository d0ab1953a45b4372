import { basename } from 'node:path'
import protobuf from 'protobufjs'
import { messageOf } from '../../base/errors.ts'
import type { Allowance, Decoded } from './body-schemas.ts'
import { undecodable } from './budget.ts'
import { readMessage } from './protobuf-reader.ts'
import { SCHEMA_PARTS_MAX, type Schema, type SchemaText } from './schema.ts'

/** Imports that registries and compilers have built in, so that they are often not supplied. */
const BUILT_IN = /^(google|confluent)\//

const DECIMAL = {
  name: 'confluent/type/decimal.proto',
  text: 'syntax = "proto3"; package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }',
}

const INDEXES_MAX = 32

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
  const parsed = parse(main, root)
  // before the imports add their messages to the same package
  const messages = messagesOf(parsed.package ? root.define(parsed.package) : root)
  addImports(root, { main, parsed }, imported)
  try {
    readUnknownTypesAsBytes(root, root)
    // options extend the messages of descriptor.proto, which bodies do not need
    root.deferred = []
    root.resolveAll()
  } catch (cause) {
    throw invalid(main, cause)
  }
  return {
    plain(bytes, allowance) {
      const type = typeName === undefined ? messages.length === 1 && messages[0] : root.lookup(typeName)
      if (type instanceof protobuf.Type) return decoded(type, bytes, allowance)
      const names = messages.map(({ fullName }) => fullName.slice(1)).join(', ') || 'none'
      throw undecodable(`set type to one of the messages of ${basename(main.name)}: ${names}`)
    },
    framed(bytes, allowance) {
      const reader = protobuf.Reader.create(bytes)
      const type = indexedMessage(messages, reader)
      return decoded(type, bytes.subarray(reader.pos), allowance)
    },
  }
}

function decoded(type: protobuf.Type, bytes: Buffer, allowance: Allowance): Decoded {
  return { format: 'protobuf', type: type.fullName.slice(1), value: readMessage(type, bytes, allowance, 0) }
}

/** Confluent's message indexes: their count, then the position at each level of nesting. No indexes mean [0]. */
function indexedMessage(messages: readonly protobuf.Type[], reader: protobuf.Reader): protobuf.Type {
  const count = reader.sint32()
  if (count < 0 || count > INDEXES_MAX) throw undecodable(`it announces ${count} message indexes`)
  const [first = 0, ...inner] = Array.from({ length: count }, () => reader.sint32())
  let type = messages[first]
  for (const index of inner) type = type && messagesOf(type)[index]
  if (!type) throw undecodable(`there is no message with the indexes ${[first, ...inner].join(', ')}`)
  return type
}

function messagesOf({ nestedArray }: protobuf.NamespaceBase): protobuf.Type[] {
  return nestedArray.filter((each) => each instanceof protobuf.Type)
}

function addImports(
  root: protobuf.Root,
  { main, parsed }: { readonly main: SchemaText; readonly parsed: protobuf.IParserResult },
  imported: (name: string) => SchemaText | undefined,
): void {
  const names = new Set(importsOf(parsed))
  const added = new Set([main.name])
  // the loop also visits the names that it adds
  for (const name of names) {
    if (names.size > SCHEMA_PARTS_MAX)
      throw undecodable(`${basename(main.name)} has more than ${SCHEMA_PARTS_MAX} imports`)
    const common = BUILT_IN.test(name) && protobuf.common.get(name)
    if (common) {
      root.addJSON(common.nested ?? {})
      continue
    }
    const file = imported(name) ?? standIn(name, main)
    if (added.has(file.name)) continue
    added.add(file.name)
    for (const each of importsOf(parse(file, root))) names.add(each)
  }
}

/** The types of other built-in imports than the decimal are read as bytes. */
function standIn(name: string, main: SchemaText): SchemaText {
  if (BUILT_IN.test(name)) return name === DECIMAL.name ? DECIMAL : { name, text: '' }
  throw undecodable(`${basename(main.name)} needs the import ${name}, which was not found`)
}

function importsOf({ imports = [], weakImports = [] }: protobuf.IParserResult): string[] {
  return [...imports, ...weakImports]
}

function readUnknownTypesAsBytes(root: protobuf.Root, object: protobuf.ReflectionObject): void {
  if (object instanceof protobuf.Field && /^\.?(google|confluent)\./.test(object.type))
    if (!root.lookup(object.type)) object.type = 'bytes'
  if (object instanceof protobuf.Type)
    for (const each of object.fieldsArray) readUnknownTypesAsBytes(root, each)
  if (object instanceof protobuf.Namespace)
    for (const each of object.nestedArray) readUnknownTypesAsBytes(root, each)
}

function parse(file: SchemaText, root: protobuf.Root): protobuf.IParserResult {
  try {
    return protobuf.parse(file.text, root, { keepCase: true })
  } catch (cause) {
    throw invalid(file, cause)
  }
}

function invalid({ name }: SchemaText, cause: unknown): Error {
  return undecodable(`${basename(name)} is not a valid Protobuf schema: ${messageOf(cause)}`, cause)
}
