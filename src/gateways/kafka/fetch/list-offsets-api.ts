import { defineApi } from '../codec/api.ts'
import { array, int8, int16, int32, int64, since, string, struct, withDefault } from '../codec/schema.ts'

/** Values of `timestamp` that are no time. */
export const Wanted = { LATEST: -1, EARLIEST: -2, MAX_TIMESTAMP: -3 } as const

const wantedPartition = struct({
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

/** Newer versions are about tiered storage. */
export const ListOffsets = defineApi({
  key: 2,
  name: 'ListOffsets',
  versionMin: 1,
  versionMax: 7,
  flexibleSince: 6,
  request: struct({
    replicaId: withDefault(int32, -1),
    isolationLevel: since(2, int8),
    topics: array(struct({ topic: string, partitions: array(wantedPartition) })),
  }),
  response: struct({
    throttleTimeMs: since(2, int32),
    topics: array(struct({ topic: string, partitions: array(listedPartition) })),
  }),
})
