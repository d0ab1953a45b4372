// Calls without an equivalent. Some clients send them without a look at ApiVersions, and do not recover from a closed
// connection. The schemas have only what an error response needs.
import { type AnyHandler, defineHandler } from '../call.ts'
import type { Api } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  bool,
  bytes,
  type Draft,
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
import type { ErrorFields } from '../refusal.ts'
import { errorFields, topicPartitions } from './admin-call.ts'

const unread: Type<object> = { ...struct({}), read: () => ({}) }
const emptyList = array(int8)
const nullStruct = withDefault(int8, -1)
const throttled = { throttleTimeMs: int32 }
const failure = { ...throttled, ...errorFields }

type Fields = Record<string, Type<unknown>>
type Head = readonly [key: number, name: string, versionMax: number]

export const REFUSED_CALLS: readonly AnyHandler[] = [
  tokenCall([38, 'CreateDelegationToken', 3], {
    ownerType: string,
    owner: string,
    requesterType: since(3, string),
    requester: since(3, string),
    issuedMs: int64,
    expiryMs: int64,
    expiryMsMax: int64,
    id: string,
    hmac: bytes,
  }),
  tokenCall([39, 'RenewDelegationToken', 2], { expiryMs: int64 }),
  tokenCall([40, 'ExpireDelegationToken', 2], { expiryMs: int64 }),
  tokenCall([41, 'DescribeDelegationToken', 3], { tokens: emptyList }),
  wholeCall([55, 'DescribeQuorum', 2], {
    errorCode: int16,
    errorMessage: since(2, nullable(string)),
    topics: emptyList,
    nodes: since(2, emptyList),
  }),
  wholeCall([57, 'UpdateFeatures', 2], { ...failure, results: until(1, emptyList) }),
  wholeCall([64, 'UnregisterBroker', 0], failure),
  wholeCall([80, 'AddRaftVoter', 1], failure),
  wholeCall([81, 'RemoveRaftVoter', 0], failure),
  groupDescription([89, 'StreamsGroupDescribe', 0], nullStruct),
  unsupported(
    [75, 'DescribeTopicPartitions', 0],
    {
      // the first field of the request
      request: array(struct({ name: string })),
      response: struct({
        ...throttled,
        topics: array(
          struct({
            errorCode: int16,
            name: string,
            id: uuid,
            isInternal: bool,
            partitions: emptyList,
            operations: int32,
          }),
        ),
        cursor: nullStruct,
      }),
    },
    // without an entry, a request for all topics would seem to have found none
    (topics, { errorCode }) => ({
      topics: topics.length > 0 ? topics.map(({ name }) => ({ name, errorCode })) : [{ errorCode }],
    }),
  ),
  unsupported(
    [27, 'WriteTxnMarkers', 2],
    {
      flexibleSince: 1,
      request: struct({
        markers: array(
          struct({
            producerId: int64,
            epoch: int16,
            isCommit: bool,
            topics: topicPartitions,
            coordinatorEpoch: int32,
            transactionVersion: since(2, int8),
          }),
        ),
      }),
      response: struct({
        markers: array(
          struct({
            producerId: int64,
            topics: array(
              struct({ name: string, partitions: array(struct({ partition: int32, errorCode: int16 })) }),
            ),
          }),
        ),
      }),
    },
    ({ markers }, { errorCode }) => ({
      markers: markers.map(({ producerId, topics }) => ({
        producerId,
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map((partition) => ({ partition, errorCode })),
        })),
      })),
    }),
  ),
]

/** Responds as a Kafka broker without a key for tokens. */
function tokenCall([key, name, versionMax]: Head, fields: Fields): AnyHandler {
  const response = struct({ errorCode: int16, ...fields, ...throttled })
  const api = { key, name, versionMin: 0, versionMax, flexibleSince: 2, request: unread, response }
  return refusing(api, ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, (_, { errorCode }) => ({ errorCode }))
}

/** A call with one error code for the whole request. */
function wholeCall(head: Head, fields: Fields): AnyHandler {
  return unsupported<object, object>(head, { request: unread, response: struct(fields) }, (_, error) => error)
}

/** @param detail the assignor or the topology */
function groupDescription(head: Head, detail: Type<unknown>): AnyHandler {
  const group = struct({
    ...errorFields,
    id: string,
    state: string,
    epoch: int32,
    assignmentEpoch: int32,
    detail,
    members: emptyList,
    operations: int32,
  })
  const request = struct({ ids: array(string), includeOperations: bool })
  const response = struct({ ...throttled, groups: array(group) })
  return unsupported(head, { request, response }, ({ ids }, { errorCode }) => ({
    groups: ids.map((id) => ({ id, errorCode })),
  }))
}

type Refuse<Request, Response> = NoInfer<(request: Request, error: ErrorFields) => Draft<Response>>

/** ApiVersions omits such a call, so that clients choose an older one if they can. */
function unsupported<Request, Response>(
  [key, name, versionMax]: Head,
  layout: { request: Type<Request>; response: Type<Response>; flexibleSince?: number },
  refuse: Refuse<Request, Response>,
): AnyHandler {
  const api = { key, name, versionMin: 0, versionMax, flexibleSince: 0, isUnlisted: true, ...layout }
  return refusing(api, ErrorCode.UNSUPPORTED_VERSION, refuse)
}

function refusing<Request, Response>(
  api: Api<Request, Response>,
  errorCode: number,
  refuse: Refuse<Request, Response>,
): AnyHandler {
  const error = { errorCode, errorMessage: `TernMQ has no equivalent of ${api.name}` }
  return defineHandler<Request, Response>({
    api,
    role: 'any',
    permissions: 'login',
    audit: 'none',
    skipsBarrier: true,
    handle: (request) => refuse(request, error),
    refuse,
  })
}
