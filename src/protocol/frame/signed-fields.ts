import { byteAt } from '../bytes/big-endian.ts'
import { equalsAscii } from '../bytes/repeated-text.ts'
import type { HeaderScan } from './header-scan.ts'
import { SIGNATURE } from './signature.ts'

/** Cached analysis of a header's field names. Clients repeat the same few lists of names. */
interface FieldNameList {
  readonly names: readonly string[]
  readonly hasEscape: boolean
  readonly signed: readonly number[]
  /** Indices of fields with the same name. */
  readonly twins: readonly { readonly one: number; readonly other: number }[]
}

/** Limits of the name cache. Names are read before the signature is checked, so any client can fill it. */
const [SLOT_BITS, KEPT_CHARACTERS_MAX] = [8, 1024]
const nameListCache = new Array<FieldNameList | undefined>(1 << SLOT_BITS).fill(undefined)

/**
 * Returns the indices of the fields that a signature covers, ordered by name. Undefined if the fields are ambiguous:
 * a name contains escapes, or occurs twice with different values. With equal values, only the last one is signed. Java
 * clients write the fields of signed binary headers twice (RocketMQSerializable: header object, then field table).
 */
export function signedFieldsOf(header: HeaderScan): readonly number[] | undefined {
  const slot = cacheSlotOf(header)
  let list = nameListCache[slot]
  if (!list || !hasNames(header, list.names)) {
    list = nameListOf(header)
    if (list.names.reduce((sum, { length }) => sum + length, 0) <= KEPT_CHARACTERS_MAX)
      nameListCache[slot] = list
  }
  if (list.hasEscape) return undefined
  for (const { one, other } of list.twins) if (!isSameValue(header, one, other)) return undefined
  return list.signed
}

function cacheSlotOf(header: HeaderScan): number {
  let hash = 0
  for (let index = 0; index < header.fieldCount; index++)
    hash = Math.imul(hash + byteAt(header.buffer, header.nameAt(index)), 0x9e3779b1)
  return hash >>> (32 - SLOT_BITS)
}

function hasNames(header: HeaderScan, names: readonly string[]): boolean {
  if (header.fieldCount !== names.length) return false
  for (let index = 0; index < names.length; index++) {
    const name = names[index] as string
    const at = header.nameAt(index)
    if (header.nameEnd(index) - at !== name.length || !equalsAscii(header.buffer, at, name)) return false
  }
  return true
}

function nameListOf(header: HeaderScan): FieldNameList {
  const names: string[] = []
  const twins: FieldNameList['twins'][number][] = []
  const indices = new Map<string, number>()
  for (let index = 0; index < header.fieldCount; index++) {
    const name = header.buffer.toString('utf8', header.nameAt(index), header.nameEnd(index))
    const one = indices.get(name)
    if (one !== undefined) twins.push({ one, other: index })
    indices.set(name, index)
    names.push(name)
  }
  indices.delete(SIGNATURE)
  const signed = [...indices.keys()].sort().map((name) => indices.get(name) as number)
  return { names, hasEscape: names.some((name) => name.includes('\\')), signed, twins }
}

function isSameValue(header: HeaderScan, one: number, other: number): boolean {
  const { buffer } = header
  const at = header.valueAt(one)
  const otherAt = header.valueAt(other)
  const bytes = header.valueEnd(one) - at
  if (header.valueEnd(other) - otherAt !== bytes) return false
  for (let i = 0; i < bytes; i++) if (buffer[at + i] !== buffer[otherAt + i]) return false
  return header.isEscaped(one) === header.isEscaped(other)
}
