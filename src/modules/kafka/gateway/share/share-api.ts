import { errorFields } from '../admin/admin-call.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import {
  array,
  bool,
  int8,
  int16,
  int32,
  int64,
  nullable,
  since,
  string,
  struct,
  uuid,
  type ValueOf,
  withDefault,
} from '../codec/schema.ts'
import { batches } from '../fetch/fetch-api.ts'

export const AckType = { GAP: 0, ACCEPT: 1, RELEASE: 2, REJECT: 3, RENEW: 4 } as const
export const AcquireMode = { BATCH_OPTIMIZED: 0, RECORD_LIMIT: 1 } as const
export const SessionEpoch = { OPEN: 0, CLOSE: -1 } as const

const sessionFields = { groupId: nullable(string), memberId: nullable(string), sessionEpoch: int32 }
/** An acknowledged offset range. `types` has one entry for all its offsets, or one for each. */
const ackBatch = struct({ firstOffset: int64, lastOffset: int64, types: array(int8) })
const topics = array(
  struct({ topicId: uuid, partitions: array(struct({ partition: int32, acks: array(ackBatch) })) }),
)
/** The leader hint of a response. It and `nodes` stay empty, so clients request Metadata instead. */
const currentLeader = struct({ id: withDefault(int32, -1), epoch: withDefault(int32, -1) })
const nodes = array(struct({ id: int32, host: string, port: int32, rack: nullable(string) }))

const fetchedPartition = struct({
  partition: int32,
  ...errorFields,
  ackErrorCode: int16,
  ackErrorMessage: nullable(string),
  currentLeader,
  records: batches,
  acquired: array(struct({ firstOffset: int64, lastOffset: int64, deliveryCount: int16 })),
})

/** Starts at version 1, because version 0 was only a preview in Kafka 4.0. */
export const ShareFetch = defineApi({
  key: 78,
  name: 'ShareFetch',
  versionMin: 1,
  versionMax: 2,
  flexibleSince: 0,
  request: struct({
    ...sessionFields,
    maxWaitMs: int32,
    minBytes: int32,
    maxBytes: withDefault(int32, 0x7fffffff),
    maxRecords: int32,
    batchSize: int32,
    acquireMode: since(2, int8),
    isRenewal: since(2, bool),
    topics,
    forgottenTopics: array(struct({ topicId: uuid, partitions: array(int32) })),
  }),
  response: struct({
    throttleTimeMs: int32,
    ...errorFields,
    lockMs: int32,
    topics: array(struct({ topicId: uuid, partitions: array(fetchedPartition) })),
    nodes,
  }),
})

export const ShareAcknowledge = defineApi({
  key: 79,
  name: 'ShareAcknowledge',
  versionMin: 1,
  versionMax: 2,
  flexibleSince: 0,
  request: struct({ ...sessionFields, isRenewal: since(2, bool), topics }),
  response: struct({
    throttleTimeMs: int32,
    ...errorFields,
    lockMs: since(2, int32),
    topics: array(
      struct({
        topicId: uuid,
        partitions: array(struct({ partition: int32, ...errorFields, currentLeader })),
      }),
    ),
    nodes,
  }),
})

export type AckBatch = ValueOf<typeof ackBatch>
/** A ShareAcknowledge request. A ShareFetch request has these fields too. */
export type AckRequest = RequestOf<typeof ShareAcknowledge>
export type ShareFetchRequest = RequestOf<typeof ShareFetch>
export type ShareFetchResponse = ResponseOf<typeof ShareFetch>
export type SharedRecords = ValueOf<typeof fetchedPartition>
