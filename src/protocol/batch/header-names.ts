import { javaHashCode } from '../bytes/java-hash.ts'
import { COPIED_FROM, COPIED_TIMES } from '../message/message-copy.ts'
import { PRIORITY_PROPERTY, PropertyName } from '../message/message-properties.ts'

/** Prefix of all message properties that TernMQ itself adds. */
const OWN_PREFIX = 'TERN_'

/** Limits hashes to 30 bits, so that V8 stores them as small integers without allocating. */
const HASH_MASK = 0x3fff_ffff

const SYSTEM_NAMES: ReadonlyMap<number, string> = new Map(
  [...Object.values(PropertyName), PRIORITY_PROPERTY, COPIED_FROM, COPIED_TIMES]
    .filter((name) => name !== PropertyName.TAGS)
    .map((name) => [javaHashCode(name) & HASH_MASK, name]),
)

/** A hash of the name in `[at, end)`. */
export function nameHashOf(buffer: Buffer, at: number, end: number): number {
  let hash = 0
  for (let index = at; index < end; index++) hash = (Math.imul(hash, 31) + (buffer[index] as number)) | 0
  return hash & HASH_MASK
}

/**
 * Whether a property name is reserved for brokers or RocketMQ's clients. Such properties and Kafka headers are never
 * converted into each other. The tag is an exception.
 */
export function isSystemName(buffer: Buffer, at: number, end: number, hash: number): boolean {
  const name = SYSTEM_NAMES.get(hash)
  if (name?.length === end - at && beginsWith(buffer, at, name)) return true
  return end - at >= OWN_PREFIX.length && beginsWith(buffer, at, OWN_PREFIX)
}

function beginsWith(buffer: Buffer, at: number, text: string): boolean {
  for (let index = 0; index < text.length; index++)
    if (buffer[at + index] !== text.charCodeAt(index)) return false
  return true
}
