// Kafka's batch of records, version 2 (https://kafka.apache.org/documentation/#recordbatch):
//
//     batch   baseOffset:int64  length:int32  leaderEpoch:int32  magic:int8  crc:uint32  attributes:int16
//             lastOffsetDelta:int32  baseTime:int64  maxTime:int64  producerId:int64  producerEpoch:int16
//             baseSequence:int32  count:int32  records, perhaps compressed
//     record  length:varint  attributes:int8  timeDelta:varlong  offsetDelta:varint
//             keyLength:varint  key  valueLength:varint  value  count:varint  count x header
//     header  nameLength:varint  name  valueLength:varint  value
//
// `length` counts the bytes after it. The CRC covers all from `attributes` on. A length of -1 is null.

/** Positions of the fields in a batch. */
export const BatchAt = {
  BASE_OFFSET: 0,
  LENGTH: 8,
  LEADER_EPOCH: 12,
  MAGIC: 16,
  CRC: 17,
  ATTRIBUTES: 21,
  LAST_OFFSET_DELTA: 23,
  BASE_TIME: 27,
  MAX_TIME: 35,
  PRODUCER_ID: 43,
  PRODUCER_EPOCH: 51,
  BASE_SEQUENCE: 53,
  COUNT: 57,
  RECORDS: 61,
} as const

export const BATCH_MAGIC = 2

/** Bits of the attributes of a batch. */
export const BatchFlag = { COMPRESSION_MASK: 7, APPEND_TIME: 8, TRANSACTIONAL: 16, CONTROL: 32 } as const

/** Names of the compressions, by their number in the attributes. */
export const COMPRESSIONS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

export type BatchCompression = (typeof COMPRESSIONS)[number]
