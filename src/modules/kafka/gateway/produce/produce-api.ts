import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import {
  array,
  int16,
  int32,
  int64,
  nullable,
  records,
  since,
  string,
  struct,
  withDefault,
} from '../codec/schema.ts'

const partitionResult = struct({
  index: int32,
  errorCode: int16,
  baseOffset: withDefault(int64, -1),
  logAppendTimeMs: withDefault(int64, -1),
  logStartOffset: since(5, withDefault(int64, -1)),
  recordErrors: since(8, array(struct({ batchIndex: int32, message: nullable(string) }))),
  errorMessage: since(8, nullable(string)),
})

export const PRODUCE = defineApi({
  key: 0,
  name: 'Produce',
  versionMin: 3,
  versionMax: 11,
  // Advertise version 0, because librdkafka compresses only for a broker that lists it.
  listedVersionMin: 0,
  flexibleSince: 9,
  request: struct({
    transactionalId: nullable(string),
    acks: int16,
    timeoutMs: int32,
    topics: array(struct({ name: string, partitions: array(struct({ index: int32, records })) })),
  }),
  response: struct({
    topics: array(struct({ name: string, partitions: array(partitionResult) })),
    throttleTimeMs: int32,
  }),
})

export type ProduceRequest = RequestOf<typeof PRODUCE>
export type ProduceResponse = ResponseOf<typeof PRODUCE>
