import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import {
  array,
  int8,
  int16,
  int32,
  int64,
  nullable,
  since,
  string,
  struct,
  type Type,
  until,
  uuid,
  withDefault,
} from '../codec/schema.ts'

/** The schema type for a response's record batches. It writes a list of buffers as one field, and reads one buffer. */
export const batches: Type<readonly Buffer[]> = {
  fallback: [],
  read: (reader) => {
    const bytes = reader.bytes()
    return bytes?.length ? [bytes] : []
  },
  write: (writer, value) => {
    const pieces = value as readonly Buffer[]
    writer.length(pieces.reduce((sum, { length }) => sum + length, 0))
    for (const piece of pieces) writer.rawUncopied(piece)
  },
}

const requestedPartition = struct({
  partition: int32,
  currentLeaderEpoch: since(9, withDefault(int32, -1)),
  fetchOffset: int64,
  lastFetchedEpoch: since(12, withDefault(int32, -1)),
  logStartOffset: since(5, withDefault(int64, -1)),
  partitionMaxBytes: int32,
})

const fetchedPartition = struct({
  partition: int32,
  errorCode: int16,
  highWatermark: withDefault(int64, -1),
  lastStableOffset: withDefault(int64, -1),
  logStartOffset: since(5, withDefault(int64, -1)),
  abortedTransactions: nullable(array(struct({ producerId: int64, firstOffset: int64 }))),
  preferredReadReplica: since(11, withDefault(int32, -1)),
  records: batches,
})

export const FETCH_BY_ID_SINCE = 13

const topicReferenceFields = {
  topic: until(FETCH_BY_ID_SINCE - 1, string),
  topicId: since(FETCH_BY_ID_SINCE, uuid),
}

/** Starts at version 4, because older versions use the message formats from before Kafka 0.11. */
export const Fetch = defineApi({
  key: 1,
  name: 'Fetch',
  versionMin: 4,
  versionMax: 13,
  versionMaxByName: FETCH_BY_ID_SINCE - 1,
  flexibleSince: 12,
  request: struct({
    replicaId: withDefault(int32, -1),
    maxWaitMs: int32,
    minBytes: int32,
    maxBytes: withDefault(int32, 0x7fffffff),
    isolationLevel: int8,
    sessionId: since(7, int32),
    sessionEpoch: since(7, withDefault(int32, -1)),
    topics: array(struct({ ...topicReferenceFields, partitions: array(requestedPartition) })),
    forgottenTopics: since(7, array(struct({ ...topicReferenceFields, partitions: array(int32) }))),
    rackId: since(11, string),
  }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: since(7, int16),
    sessionId: since(7, int32),
    topics: array(struct({ ...topicReferenceFields, partitions: array(fetchedPartition) })),
  }),
})

export type FetchRequest = RequestOf<typeof Fetch>
export type FetchResponse = ResponseOf<typeof Fetch>
export type TopicReference = Pick<FetchRequest['topics'][number], 'topic' | 'topicId'>
export type RequestedPartition = FetchRequest['topics'][number]['partitions'][number]
export type PartitionResponse = FetchResponse['topics'][number]['partitions'][number]
