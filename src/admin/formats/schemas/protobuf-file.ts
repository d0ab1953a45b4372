// Parses one file of a Protobuf schema, given as .proto text or as a Base64 FileDescriptorProto. Confluent's Python
// client registers the latter, and some registries return it unchanged.
import { basename } from 'node:path'
import protobuf from 'protobufjs'
import descriptors, {
  type IDescriptorProto,
  type IEnumDescriptorProto,
  type IFileDescriptorProto,
} from 'protobufjs/ext/descriptor.js'
import { messageOf } from '../../../base/errors.ts'
import { decodeError } from './budget.ts'
import type { SchemaText } from './schema.ts'

const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/

/** A Protobuf message type with its nested types, in the order that Confluent's message indexes count them. */
export interface MessageOutline {
  /** The full type name, including the package. */
  readonly name: string
  readonly nested: readonly MessageOutline[]
}

export interface ProtobufFile {
  readonly imports: readonly string[]
  readonly messages: readonly MessageOutline[]
}

/**
 * Adds the types of a file to `root`, without resolving them.
 * @throws MqError
 */
export function addFile(file: SchemaText, root: protobuf.Root): ProtobufFile {
  try {
    return BASE64.test(file.text) ? addDescriptor(file.text, root) : addText(file.text, root)
  } catch (cause) {
    throw invalidSchemaError(file, cause)
  }
}

export function invalidSchemaError({ name }: SchemaText, cause: unknown): Error {
  return decodeError(`${basename(name)} is not a valid Protobuf schema: ${messageOf(cause)}`, cause)
}

function addText(text: string, root: protobuf.Root): ProtobufFile {
  const { imports = [], weakImports = [], package: name } = protobuf.parse(text, root, { keepCase: true })
  return { imports: [...imports, ...weakImports], messages: outlinesIn(name ? root.define(name) : root) }
}

function outlinesIn({ nestedArray }: protobuf.NamespaceBase): MessageOutline[] {
  return nestedArray
    .filter((each) => each instanceof protobuf.Type)
    .map((type) => ({ name: type.fullName.slice(1), nested: outlinesIn(type) }))
}

/** Adds a Base64 file descriptor to `root`. `Root.fromDescriptor` would resolve types before their imports load. */
function addDescriptor(text: string, root: protobuf.Root): ProtobufFile {
  const file = descriptors.FileDescriptorProto.decode(Buffer.from(text, 'base64')) as IFileDescriptorProto
  const { dependency = [], enumType = [], messageType = [], package: name, syntax } = file
  // Treat other Protobuf editions as proto2: their differences affect only encoding and default values.
  const context = { edition: syntax === 'proto3' ? syntax : 'proto2', keepCase: true }
  const messages = outlinesOf(messageType, enumType, name ? `${name}.` : '')
  const scope = name ? root.define(name) : root
  for (const each of messageType) scope.add(protobuf.Type.fromDescriptor(each, context))
  for (const each of enumType) scope.add(protobuf.Enum.fromDescriptor(each, context))
  return { imports: dependency, messages }
}

/** Lists the message types in index order. In a descriptor, each map's entry type counts as a nested message. */
function outlinesOf(
  messages: readonly IDescriptorProto[],
  enums: readonly IEnumDescriptorProto[],
  prefix: string,
): MessageOutline[] {
  // Reject unnamed types: protobufjs would accept them, so a tiny descriptor could define very many types.
  if ([...messages, ...enums].some(({ name }) => !name)) throw new Error('a message or enum has no name')
  return messages.map(({ enumType = [], name, nestedType = [] }) => ({
    name: `${prefix}${name}`,
    nested: outlinesOf(nestedType, enumType, `${prefix}${name}.`),
  }))
}
