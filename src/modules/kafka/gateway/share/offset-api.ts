import { errorFields, topicPartitions } from '../admin/admin-call.ts'
import { defineApi } from '../codec/api.ts'
import { array, int32, int64, nullable, since, string, struct, uuid, withDefault } from '../codec/schema.ts'

const topicFields = { name: string, topicId: uuid }
const outcomeFields = { throttleTimeMs: int32, ...errorFields }

const describedPartition = struct({
  partition: int32,
  offset: withDefault(int64, -1),
  leaderEpoch: withDefault(int32, -1),
  lag: since(1, withDefault(int64, -1)),
  ...errorFields,
})

/** In this request, a null topic list means all topics. */
export const DescribeShareGroupOffsets = defineApi({
  key: 90,
  name: 'DescribeShareGroupOffsets',
  versionMin: 0,
  versionMax: 1,
  flexibleSince: 0,
  request: struct({ groups: array(struct({ groupId: string, topics: nullable(topicPartitions) })) }),
  response: struct({
    throttleTimeMs: int32,
    groups: array(
      struct({
        groupId: string,
        topics: array(struct({ ...topicFields, partitions: array(describedPartition) })),
        ...errorFields,
      }),
    ),
  }),
})

export const AlterShareGroupOffsets = defineApi({
  key: 91,
  name: 'AlterShareGroupOffsets',
  versionMin: 0,
  versionMax: 0,
  flexibleSince: 0,
  request: struct({
    groupId: string,
    topics: array(struct({ name: string, partitions: array(struct({ partition: int32, offset: int64 })) })),
  }),
  response: struct({
    ...outcomeFields,
    topics: array(
      struct({ ...topicFields, partitions: array(struct({ partition: int32, ...errorFields })) }),
    ),
  }),
})

export const DeleteShareGroupOffsets = defineApi({
  key: 92,
  name: 'DeleteShareGroupOffsets',
  versionMin: 0,
  versionMax: 0,
  flexibleSince: 0,
  request: struct({ groupId: string, topics: array(struct({ name: string })) }),
  response: struct({ ...outcomeFields, topics: array(struct({ ...topicFields, ...errorFields })) }),
})
