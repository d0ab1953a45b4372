import { gzipSync } from 'node:zlib'
import {
  BATCH_MAGIC,
  BatchAt,
  type BatchCompression,
  BatchFlag,
  COMPRESSIONS,
} from '../../../protocol/batch/batch-layout.ts'
import { crc32c } from '../../../protocol/batch/crc32c.ts'
import { putVarint } from '../../../protocol/bytes/varint.ts'
import { requiredCodec } from '../../../protocol/message/message-body.ts'
import type { Draft } from '../gateway/codec/schema.ts'
import type { ProduceRequest } from '../gateway/produce/produce-api.ts'

type Bytes = Buffer | string | null

/** The key is null by default. */
export interface TestRecord {
  readonly key?: Bytes
  readonly value: Bytes
  readonly headers?: readonly (readonly [name: Buffer | string, value: Bytes])[]
  readonly timeDelta?: number
}

export interface BatchOptions {
  readonly compression?: BatchCompression
  readonly baseTimeMs?: number
  readonly producerId?: number
  readonly epoch?: number
  readonly sequence?: number
  readonly isTransactional?: boolean
}

export const TEST_TIME_MS = 1_700_000_000_000

/** Returns a batch as a producer sends it. A text is a record with that value. */
export function batchOf(records: readonly (TestRecord | string)[], options: BatchOptions = {}): Buffer {
  const { compression = 'none' } = options
  const bytes = recordBytesOf(records)
  if (compression === 'none') return batchAround(bytes, records.length, options)
  const compressed = compression === 'gzip' ? gzipSync(bytes) : requiredCodec(compression).compress(bytes)
  return batchAround(compressed, records.length, options)
}

/** Puts the header of a batch before any bytes. */
export function batchAround(records: Buffer, count: number, options: BatchOptions = {}): Buffer {
  const {
    baseTimeMs = TEST_TIME_MS,
    compression = 'none',
    epoch = 0,
    producerId = -1,
    sequence = 0,
  } = options
  const batch = Buffer.concat([Buffer.alloc(BatchAt.RECORDS), records])
  const flags = options.isTransactional ? BatchFlag.TRANSACTIONAL : 0
  batch.writeInt32BE(batch.length - BatchAt.LEADER_EPOCH, BatchAt.LENGTH)
  batch.writeInt32BE(-1, BatchAt.LEADER_EPOCH)
  batch.writeInt8(BATCH_MAGIC, BatchAt.MAGIC)
  batch.writeInt16BE(COMPRESSIONS.indexOf(compression) | flags, BatchAt.ATTRIBUTES)
  batch.writeInt32BE(count - 1, BatchAt.LAST_OFFSET_DELTA)
  batch.writeBigInt64BE(BigInt(baseTimeMs), BatchAt.BASE_TIME)
  batch.writeBigInt64BE(BigInt(baseTimeMs), BatchAt.MAX_TIME)
  batch.writeBigInt64BE(BigInt(producerId), BatchAt.PRODUCER_ID)
  batch.writeInt16BE(epoch, BatchAt.PRODUCER_EPOCH)
  batch.writeInt32BE(sequence, BatchAt.BASE_SEQUENCE)
  batch.writeInt32BE(count, BatchAt.COUNT)
  return withCrc(batch)
}

/** Renews the CRC of a changed batch. */
export function withCrc(batch: Buffer): Buffer {
  batch.writeUInt32BE(crc32c(batch, BatchAt.ATTRIBUTES), BatchAt.CRC)
  return batch
}

export function recordBytesOf(records: readonly (TestRecord | string)[]): Buffer {
  return Buffer.concat(
    records.map((given, index) => {
      const record = typeof given === 'string' ? { value: given } : given
      return field(
        Buffer.concat([Buffer.of(0), varint(record.timeDelta ?? 0), varint(index), contentOf(record)]),
      )
    }),
  )
}

/** Key, value and headers, as a record has them. */
export function contentOf({ headers = [], key = null, value }: TestRecord): Buffer {
  return Buffer.concat([field(key), field(value), varint(headers.length), ...headers.flat().map(field)])
}

function varint(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(5)
  return bytes.subarray(0, putVarint(bytes, 0, value))
}

function field(value: Bytes): Buffer {
  if (value === null) return varint(-1)
  const bytes = typeof value === 'string' ? Buffer.from(value) : value
  return Buffer.concat([varint(bytes.length), bytes])
}

/** Returns a request with a batch for the partitions 0, 1, ... of a topic, with acks=all by default. */
export function produceOf(
  name: string,
  batches: readonly Buffer[],
  given: Draft<ProduceRequest> = {},
): Draft<ProduceRequest> {
  const partitions = batches.map((records, index) => ({ index, records }))
  return { acks: -1, timeoutMs: 30_000, topics: [{ name, partitions }], ...given }
}
