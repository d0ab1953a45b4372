// Streams a Produce request that has too many bytes or batches to keep in memory. The layout is that of `PRODUCE`:
//
//     size:int32  key:int16  version:int16  correlationId:int32  clientId:string  [tagged fields]
//     transactionalId:string  acks:int16  timeoutMs:int32  topics:[name:string  partitions:[index:int32  records]]
import { MqError } from '../../../../base/errors.ts'
import type { CallHeader } from './api.ts'
import { ITEMS_MAX, WireReader } from './wire-reader.ts'

export const PRODUCE_FORMAT = { key: 0, versionMin: 3, versionMax: 11, flexibleSince: 9 } as const

/** Length of the first three fields of a request frame: size, API key and version. */
export const START_BYTES = 8

/** Limit for all strings of a streamed request. The topic names stay in memory for the response. */
const STRINGS_BYTES_MAX = 8 * 1024 * 1024

/** A Produce with more batches is streamed. Otherwise each takes about 400 bytes of heap until the response. */
const WHOLE_BATCHES_MAX = 10_000

/** Smallest encoded size of a batch entry: partition index, length and tagged fields. */
const BATCH_BYTES_MIN = 6

/** Only this many bytes of an oversized batch are read. They include the batch header. */
const BATCH_START_BYTES = 64
const SKIPPED_PART_BYTES = 1024 * 1024

export interface ProduceHead extends CallHeader {
  readonly kind: 'head'
  readonly clientId: string
  readonly request: {
    readonly transactionalId: string | null
    readonly acks: number
    readonly timeoutMs: number
    readonly topics: readonly never[]
  }
}

export interface BatchPart {
  readonly kind: 'batch'
  readonly index: number
  /** The batch bytes as a view, valid until the next part. For an oversized batch, only its first bytes. */
  readonly records: Buffer
  readonly sentBytes: number
}

/** A part of a streamed Produce body. `skipped` reports progress while an oversized batch is discarded. */
export type BodyPart =
  | { readonly kind: 'topic'; readonly name: string }
  | BatchPart
  | { readonly kind: 'skipped' | 'end' }

export type ProducePart = ProduceHead | BodyPart

/** A streaming parser. It yields a parsed part, or the byte count it needs next (negative: bytes to discard). */
export type PartParser<Result = void> = Generator<ProducePart | number, Result, Buffer>

/** Whether the first `START_BYTES` of a frame are those of a Produce request that can be streamed. */
export function beginsProduce(source: Buffer, at: number): boolean {
  const { key, versionMax, versionMin } = PRODUCE_FORMAT
  const version = source.readInt16BE(at + 6)
  return source.readInt16BE(at + 4) === key && version >= versionMin && version <= versionMax
}

/**
 * Whether a complete frame is a Produce with so many batches that it must be read in parts.
 * @throws MqError badBody
 */
export function hasTooManyBatches(source: Buffer, at: number, end: number): boolean {
  if (end - at < WHOLE_BATCHES_MAX * BATCH_BYTES_MIN || !beginsProduce(source, at)) return false
  const reader = new WireReader().begin(source, at + START_BYTES + 4, end)
  reader.string()
  reader.isFlexible = source.readInt16BE(at + 6) >= PRODUCE_FORMAT.flexibleSince
  reader.skipTags()
  reader.string()
  reader.skip(6)
  for (let topics = reader.count(), batches = 0; topics > 0; topics--) {
    reader.string()
    for (let partitions = reader.count(); partitions > 0; partitions--) {
      if (++batches > WHOLE_BATCHES_MAX) return true
      reader.int32()
      reader.skip(Math.max(reader.length(), 0))
      reader.skipTags()
    }
    reader.skipTags()
  }
  return false
}

/**
 * Parses a Produce request incrementally. @param size the frame's size field
 * @throws MqError badBody
 */
export function* produceParts(size: number, version: number, batchBytesMax: number): PartParser {
  const fields = new StreamedFieldReader(4 + size - START_BYTES)
  const correlationId = yield* fields.int(4)
  const clientId = (yield* fields.string()) ?? ''
  fields.isFlexible = version >= PRODUCE_FORMAT.flexibleSince
  yield* fields.skipTags()
  const transactionalId = yield* fields.string()
  const request = { transactionalId, acks: yield* fields.int(2), timeoutMs: yield* fields.int(4), topics: [] }
  yield { kind: 'head', version, correlationId, clientId, request }
  for (let topics = yield* fields.count(); topics > 0; topics--) {
    const name = yield* fields.string()
    if (name === null) throw new MqError('badBody', 'a topic has no name')
    yield { kind: 'topic', name }
    for (let partitions = yield* fields.count(); partitions > 0; partitions--) {
      const index = yield* fields.int(4)
      const sentBytes = Math.max(yield* fields.length(4), 0)
      const readBytes = sentBytes > batchBytesMax ? BATCH_START_BYTES : sentBytes
      yield { kind: 'batch', index, sentBytes, records: yield fields.consumeBytes(readBytes) }
      yield* fields.skip(sentBytes - readBytes)
      yield* fields.skipTags()
    }
    yield* fields.skipTags()
  }
  yield* fields.skipTags()
  yield* fields.skip(fields.bytesLeft)
  yield { kind: 'end' }
}

/** Reads Kafka's primitive types like `WireReader`, but as generators that wait for bytes to arrive. */
class StreamedFieldReader {
  isFlexible = false
  bytesLeft: number
  #itemsLeft = ITEMS_MAX
  #stringBytesLeft = STRINGS_BYTES_MAX

  constructor(bytes: number) {
    this.bytesLeft = bytes
  }

  consumeBytes(bytes: number): number {
    if (bytes > this.bytesLeft) throw new MqError('badBody', 'the request ends within a field')
    this.bytesLeft -= bytes
    return bytes
  }

  *int(bytes: number): PartParser<number> {
    return (yield this.consumeBytes(bytes)).readIntBE(0, bytes)
  }

  *length(fixedBytes: number): PartParser<number> {
    return this.isFlexible ? (yield* this.#uvarint()) - 1 : yield* this.int(fixedBytes)
  }

  *count(): PartParser<number> {
    return this.#checkItemCount(yield* this.length(4))
  }

  *string(): PartParser<string | null> {
    const length = yield* this.length(2)
    if (length < 0) return null
    this.#stringBytesLeft -= length
    if (length > 0x7fff || this.#stringBytesLeft < 0)
      throw new MqError('badBody', 'the names of the request are too long')
    return (yield this.consumeBytes(length)).toString()
  }

  *skip(bytes: number): PartParser {
    for (let left = this.consumeBytes(bytes); left > 0; left -= SKIPPED_PART_BYTES) {
      yield -Math.min(left, SKIPPED_PART_BYTES)
      if (left > SKIPPED_PART_BYTES) yield { kind: 'skipped' }
    }
  }

  *skipTags(): PartParser {
    if (!this.isFlexible) return
    for (let count = this.#checkItemCount(yield* this.#uvarint()); count > 0; count--) {
      yield* this.#uvarint()
      yield* this.skip(yield* this.#uvarint())
    }
  }

  #checkItemCount(count: number): number {
    if (count < 0) throw new MqError('badBody', 'a field is null that must have a value')
    this.#itemsLeft -= count
    if (this.#itemsLeft < 0) throw new MqError('badBody', `the request has more than ${ITEMS_MAX} items`)
    return count
  }

  *#uvarint(): PartParser<number> {
    let value = 0
    for (let scale = 1; scale <= 2 ** 28; scale *= 128) {
      const byte = yield* this.int(1)
      value += (byte & 0x7f) * scale
      if (byte >= 0) return value
    }
    throw new MqError('badBody', 'a varint has more than five bytes')
  }
}
