import assert from 'node:assert/strict'
import { decompressRecords } from '../../../protocol/batch/batch-compression.ts'
import { BATCH_MAGIC, BatchAt, BatchFlag, COMPRESSIONS } from '../../../protocol/batch/batch-layout.ts'
import { crc32c } from '../../../protocol/batch/crc32c.ts'
import { INFLATED_BYTES_MAX } from '../../../protocol/batch/stored-batch.ts'
import { VarintReader } from '../../../protocol/bytes/varint.ts'
import type { Draft } from '../gateway/codec/schema.ts'
import type { FetchRequest, FetchResponse, PartitionResponse } from '../gateway/fetch/fetch-api.ts'

type WithRecords = Pick<PartitionResponse, 'errorCode' | 'records'>

export interface FetchedRecord {
  readonly offset: number
  readonly timeMs: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly (readonly [string, Buffer | null])[]
}

export interface FetchedBatch {
  readonly baseOffset: number
  /** The offset at which a consumer continues. */
  readonly nextOffset: number
  readonly leaderEpoch: number
  readonly attributes: number
  readonly maxMs: number
  readonly producerId: number
  readonly epoch: number
  readonly baseSequence: number
  readonly records: readonly FetchedRecord[]
}

/** Returns a request for the partitions 0, 1, ... of a topic, from these offsets on. It does not wait by default. */
export function fetchOf(
  topic: string,
  offsets: readonly number[],
  { partitionMaxBytes = 1024 * 1024, ...given }: Draft<FetchRequest> & { partitionMaxBytes?: number } = {},
): Draft<FetchRequest> {
  const partitions = offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes }))
  return { minBytes: 1, topics: [{ topic, partitions }], ...given }
}

/** The partitions of all topics of a response. */
export function partitionsOf({ topics }: FetchResponse): PartitionResponse[] {
  return topics.flatMap(({ partitions }) => partitions)
}

/** Decodes the batches of a partition, and checks their lengths and checksums. */
export function fetchedBatches(partition: WithRecords | undefined): FetchedBatch[] {
  assert.equal(partition?.errorCode, 0)
  const batches: FetchedBatch[] = []
  for (let rest = Buffer.concat(partition.records); rest.length > 0; ) {
    const end = BatchAt.LEADER_EPOCH + rest.readInt32BE(BatchAt.LENGTH)
    batches.push(batchIn(rest.subarray(0, end)))
    rest = rest.subarray(end)
  }
  return batches
}

/** The records of all batches of a partition, including control records. */
export function fetchedRecords(partition: WithRecords | undefined): FetchedRecord[] {
  return fetchedBatches(partition).flatMap(({ records }) => records)
}

function batchIn(batch: Buffer): FetchedBatch {
  const int64 = (at: number): number => Number(batch.readBigInt64BE(at))
  assert.equal(batch[BatchAt.MAGIC], BATCH_MAGIC)
  assert.equal(batch.readUInt32BE(BatchAt.CRC), crc32c(batch, BatchAt.ATTRIBUTES))
  const baseOffset = int64(BatchAt.BASE_OFFSET)
  const attributes = batch.readInt16BE(BatchAt.ATTRIBUTES)
  const compression = COMPRESSIONS[attributes & BatchFlag.COMPRESSION_MASK] ?? assert.fail()
  const plain = decompressRecords(compression, batch.subarray(BatchAt.RECORDS), INFLATED_BYTES_MAX)
  const reader = new VarintReader().begin(plain, 0, plain.length)
  const field = (): Buffer | null => {
    const length = reader.field(-1)
    return length < 0 ? null : plain.subarray(reader.at - length, reader.at)
  }
  const records = Array.from({ length: batch.readInt32BE(BatchAt.COUNT) }, () => {
    const end = reader.varint() + reader.at++
    const ownMs = int64(BatchAt.BASE_TIME) + reader.varlong()
    const timeMs = attributes & BatchFlag.APPEND_TIME ? int64(BatchAt.MAX_TIME) : ownMs
    const offset = baseOffset + reader.varint()
    const [key, value] = [field(), field()]
    const headers = Array.from({ length: reader.varint() }, () => [String(field()), field()] as const)
    assert.equal(reader.at, end)
    return { offset, timeMs, key, value, headers }
  })
  assert.ok(!reader.isDamaged && reader.at === plain.length)
  return {
    baseOffset,
    nextOffset: baseOffset + batch.readInt32BE(BatchAt.LAST_OFFSET_DELTA) + 1,
    leaderEpoch: batch.readInt32BE(BatchAt.LEADER_EPOCH),
    attributes,
    maxMs: int64(BatchAt.MAX_TIME),
    producerId: int64(BatchAt.PRODUCER_ID),
    epoch: batch.readInt16BE(BatchAt.PRODUCER_EPOCH),
    baseSequence: batch.readInt32BE(BatchAt.BASE_SEQUENCE),
    records,
  }
}
