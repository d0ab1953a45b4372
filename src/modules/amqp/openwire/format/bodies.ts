// OpenWire message bodies. Compression uses zlib; in a bytes message, the original size (4) comes first.
//     text   size (4, -1 for null), modified UTF-8          map, stream   see `primitives.ts`
import { isUtf8 } from 'node:buffer'
import { inflateSync } from 'node:zlib'
import type { JmsBody } from '../../model/jms-message/content.ts'
import { fromModified, toModified } from '../codec/modified-utf8.ts'
import { encodeMap, encodeStream, PrimitiveDecoder } from '../codec/primitives.ts'
import { Reader } from '../codec/reader.ts'
import { MESSAGE_TYPES } from '../codec/type-codes.ts'
import { Writer } from '../codec/writer.ts'

/** The size limit of a decompressed body. It is above any allowed `maxMessageSize`. */
export const INFLATED_BYTES_MAX = 16 * 1024 * 1024
/** The highest compression ratio of Deflate, which needs at least 2 bits for 258 bytes. */
const RATIO_MAX = 1032

/** Whether a compressed body exceeds the limit when decompressed. A malformed one does not: it counts as bytes. */
export function inflatesTooFar(type: number, content: Buffer): boolean {
  if (content.length * RATIO_MAX <= INFLATED_BYTES_MAX) return false
  try {
    inflated(deflatedPartOf(type, content))
    return false
  } catch (error) {
    return error instanceof RangeError
  }
}

export function decodeBody(type: number, isCompressed: boolean, content: Buffer): JmsBody {
  let body: JmsBody = { kind: 'bytes', bytes: content }
  try {
    if (!isCompressed || content.length === 0) return decodePlain(type, content)
    body = {
      kind: 'bytes',
      bytes: deflatedPartOf(type, content),
      encoding: 'deflate',
    }
    return decodePlain(type, inflated(body.bytes))
  } catch {
    // A malformed body counts as bytes, so the consumer gets what the producer has sent.
    return body
  }
}

export function encodeBody(body: JmsBody): Buffer | undefined {
  if (body.kind === 'none') return undefined
  if (body.kind === 'map') return encodeMap(body.entries)
  if (body.kind === 'stream') return encodeStream(body.items)
  if (body.kind !== 'text') return body.bytes.length > 0 ? body.bytes : undefined
  const text = toModified(body.bytes.toString())
  return new Writer().int(text.length).raw(text).written
}

function deflatedPartOf(type: number, content: Buffer): Buffer {
  return content.subarray(type === MESSAGE_TYPES.bytes ? 4 : 0)
}

/** Decompresses bytes. @throws RangeError above `INFLATED_BYTES_MAX` */
function inflated(bytes: Buffer): Buffer {
  return inflateSync(bytes, { maxOutputLength: INFLATED_BYTES_MAX })
}

function decodePlain(type: number, bytes: Buffer): JmsBody {
  const reader = new Reader().set(bytes)
  const isEmpty = bytes.length === 0
  switch (type) {
    case MESSAGE_TYPES.text:
      return { kind: 'text', bytes: isEmpty ? bytes : utf8Of(reader.slice(Math.max(reader.int(), 0))) }
    case MESSAGE_TYPES.map:
      return { kind: 'map', entries: isEmpty ? new Map() : new PrimitiveDecoder(reader).map() }
    case MESSAGE_TYPES.stream:
      return { kind: 'stream', items: new PrimitiveDecoder(reader).stream() }
    case MESSAGE_TYPES.object:
      return { kind: 'object', bytes }
    default:
      return type === MESSAGE_TYPES.none && isEmpty ? { kind: 'none' } : { kind: 'bytes', bytes }
  }
}

function utf8Of(modified: Buffer): Buffer {
  const bytes = fromModified(modified)
  return isUtf8(bytes) ? bytes : Buffer.from(bytes.toString())
}
