import { defineApi } from '../codec/api.ts'
import { array, int8, int16, int32, int64, since, string, struct, withDefault } from '../codec/schema.ts'

/** The special `timestamp` values of ListOffsets, which select an offset instead of naming a time. */
export const SpecialTimestamp = {
  LATEST: -1,
  EARLIEST: -2,
  MAX_TIMESTAMP: -3,
  EARLIEST_LOCAL: -4,
  LATEST_TIERED: -5,
  EARLIEST_PENDING_UPLOAD: -6,
} as const

/** The lowest `SpecialTimestamp` that a request of this version may use. */
export function lowestSpecialTimestampOf(version: number): number {
  if (version >= 11) return SpecialTimestamp.EARLIEST_PENDING_UPLOAD
  if (version >= 9) return SpecialTimestamp.LATEST_TIERED
  return version === 8 ? SpecialTimestamp.EARLIEST_LOCAL : SpecialTimestamp.MAX_TIMESTAMP
}

const requestedPartition = struct({
  partition: int32,
  currentLeaderEpoch: since(4, withDefault(int32, -1)),
  timestamp: int64,
})

const listedPartition = struct({
  partition: int32,
  errorCode: int16,
  timestamp: withDefault(int64, -1),
  offset: withDefault(int64, -1),
  leaderEpoch: since(4, withDefault(int32, -1)),
})

export const ListOffsets = defineApi({
  key: 2,
  name: 'ListOffsets',
  versionMin: 1,
  versionMax: 11,
  flexibleSince: 6,
  request: struct({
    replicaId: withDefault(int32, -1),
    isolationLevel: since(2, int8),
    topics: array(struct({ topic: string, partitions: array(requestedPartition) })),
    timeoutMs: since(10, int32),
  }),
  response: struct({
    throttleTimeMs: since(2, int32),
    topics: array(struct({ topic: string, partitions: array(listedPartition) })),
  }),
})
