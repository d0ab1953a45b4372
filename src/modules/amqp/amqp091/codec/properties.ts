// A message's head is its encoded properties: the end of its header frame, which is stored unchanged.
//
//     flags:short  property*        the highest bit says whether the first property is present, and so on

import { putInt16 } from '../../../../protocol/bytes/big-endian.ts'
import type { MessageProperties } from '../../model/types/message-format.ts'
import { readTable, type TableChanges, writeTable } from './field-table.ts'
import { WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

const TYPES = {
  contentType: 'shortstr',
  contentEncoding: 'shortstr',
  headers: 'table',
  deliveryMode: 'octet',
  priority: 'octet',
  correlationId: 'shortstr',
  replyTo: 'shortstr',
  expiration: 'shortstr',
  messageId: 'shortstr',
  timestamp: 'longlong',
  type: 'shortstr',
  userId: 'shortstr',
  appId: 'shortstr',
  clusterId: 'shortstr',
} as const satisfies Record<keyof MessageProperties, string>

type Name = keyof typeof TYPES

export interface Property {
  readonly name: Name
  readonly type: (typeof TYPES)[Name]
  readonly flag: number
}

export const PROPERTIES: readonly Property[] = (Object.keys(TYPES) as Name[]).map((name, index) => ({
  name,
  type: TYPES[name],
  flag: 0x8000 >> index,
}))

/** The property flag bits that AMQP leaves unused. The broker sets them only in stored messages, never on the wire. */
export const SPARE_FLAGS = 3

/** Properties to set. Undefined removes a property. Headers are merged field by field. */
export type HeadChanges = {
  readonly [Each in Name]?: (Each extends 'headers' ? TableChanges : MessageProperties[Each]) | undefined
}

const EMPTY_HEAD = Buffer.alloc(2)

/** Decodes the properties of a message. @throws AmqpError */
export function readProperties(head: WireReader): MessageProperties {
  const flags = head.short()
  const properties: Record<string, unknown> = {}
  for (const { flag, name, type } of PROPERTIES)
    if (flags & flag) properties[name] = type === 'table' ? readTable(head) : head[type]()
  head.expectEnd()
  return properties
}

/** Returns encoded properties with the changes applied. Unchanged ones are copied from `base`. */
export function headWith(changes: HeadChanges, base = new WireReader(EMPTY_HEAD)): Buffer {
  const writer = new WireWriter().short(0)
  let flags = base.short()
  for (const { flag, name, type } of PROPERTIES) {
    const { at, buffer } = base
    const value = changes[name]
    if (flags & flag) skipProperty(base, type)
    if (value !== undefined) {
      writeProperty(writer, type, value, flags & flag ? new WireReader(buffer, at, base.at) : undefined)
      flags |= flag
    } else if (name in changes) flags &= ~flag
    else if (flags & flag) writer.raw(buffer, at, base.at)
  }
  const head = writer.bytes
  putInt16(head, 0, flags)
  return head
}

/** Moves the reader from the start of the encoded properties to one of them. @returns whether it is present */
export function seekProperty(head: WireReader, wanted: Name): boolean {
  const flags = head.short()
  for (const { flag, name, type } of PROPERTIES) {
    if (name === wanted) return (flags & flag) !== 0
    if (flags & flag) skipProperty(head, type)
  }
  return false
}

export function skipProperty(head: WireReader, type: Property['type']): void {
  if (type === 'shortstr') head.skip(head.octet())
  else if (type === 'table') head.skip(head.long())
  else head.skip(type === 'octet' ? 1 : 8)
}

function writeProperty(
  writer: WireWriter,
  type: Property['type'],
  value: string | number | TableChanges,
  base: WireReader | undefined,
): void {
  if (typeof value === 'object') writeTable(writer, value, base)
  else if (typeof value === 'string') writer.shortstr(value)
  else if (type === 'octet') writer.octet(value)
  else writer.longlong(value)
}
