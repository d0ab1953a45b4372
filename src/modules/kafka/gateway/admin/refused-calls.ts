// Kafka calls that TernMQ does not support. Some clients send them without checking ApiVersions, and do not recover
// from a closed connection. The schemas have only what an error response needs.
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

const ignoredRequestBody: Type<object> = { ...struct({}), read: () => ({}) }
const emptyList = array(int8)
const nullStruct = withDefault(int8, -1)
const throttleField = { throttleTimeMs: int32 }
const failureFields = { ...throttleField, ...errorFields }

type Fields = Record<string, Type<unknown>>
type ApiHead = readonly [key: number, name: string, versionMax: number]

export const REFUSED_CALLS: readonly AnyHandler[] = [
  refusedTokenCall([38, 'CreateDelegationToken', 3], {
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
  refusedTokenCall([39, 'RenewDelegationToken', 2], { expiryMs: int64 }),
  refusedTokenCall([40, 'ExpireDelegationToken', 2], { expiryMs: int64 }),
  refusedTokenCall([41, 'DescribeDelegationToken', 3], { tokens: emptyList }),
  unsupportedSimpleCall([55, 'DescribeQuorum', 2], {
    errorCode: int16,
    errorMessage: since(2, nullable(string)),
    topics: emptyList,
    nodes: since(2, emptyList),
  }),
  unsupportedSimpleCall([57, 'UpdateFeatures', 2], { ...failureFields, results: until(1, emptyList) }),
  unsupportedSimpleCall([64, 'UnregisterBroker', 0], failureFields),
  unsupportedSimpleCall([80, 'AddRaftVoter', 1], failureFields),
  unsupportedSimpleCall([81, 'RemoveRaftVoter', 0], failureFields),
  unsupportedGroupDescribe([89, 'StreamsGroupDescribe', 0], nullStruct),
  unsupportedCall(
    [75, 'DescribeTopicPartitions', 0],
    {
      // Only the first field of the request, the topic list, is read.
      request: array(struct({ name: string })),
      response: struct({
        ...throttleField,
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
    // Add one error entry, or a request for all topics would look like a success with no topics.
    (topics, { errorCode }) => ({
      topics: topics.length > 0 ? topics.map(({ name }) => ({ name, errorCode })) : [{ errorCode }],
    }),
  ),
  unsupportedCall(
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

/** Creates a handler for a delegation token call. It responds like a Kafka broker that has tokens disabled. */
function refusedTokenCall([key, name, versionMax]: ApiHead, fields: Fields): AnyHandler {
  const response = struct({ errorCode: int16, ...fields, ...throttleField })
  const api = {
    key,
    name,
    versionMin: 0,
    versionMax,
    flexibleSince: 2,
    request: ignoredRequestBody,
    response,
  }
  return refusingHandler(api, ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, (_, { errorCode }) => ({ errorCode }))
}

/** Creates a handler for an unsupported call whose response has one top-level error code. */
function unsupportedSimpleCall(head: ApiHead, fields: Fields): AnyHandler {
  return unsupportedCall<object, object>(
    head,
    { request: ignoredRequestBody, response: struct(fields) },
    (_, error) => error,
  )
}

/** Creates a handler for an unsupported describe-group call. @param detail the assignor or topology field */
function unsupportedGroupDescribe(head: ApiHead, detail: Type<unknown>): AnyHandler {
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
  const response = struct({ ...throttleField, groups: array(group) })
  return unsupportedCall(head, { request, response }, ({ ids }, { errorCode }) => ({
    groups: ids.map((id) => ({ id, errorCode })),
  }))
}

type ErrorResponseBuilder<Request, Response> = NoInfer<
  (request: Request, error: ErrorFields) => Draft<Response>
>

/** Creates a handler that returns UNSUPPORTED_VERSION. ApiVersions omits the call, so clients can fall back. */
function unsupportedCall<Request, Response>(
  [key, name, versionMax]: ApiHead,
  layout: { request: Type<Request>; response: Type<Response>; flexibleSince?: number },
  refuse: ErrorResponseBuilder<Request, Response>,
): AnyHandler {
  const api = { key, name, versionMin: 0, versionMax, flexibleSince: 0, isUnlisted: true, ...layout }
  return refusingHandler(api, ErrorCode.UNSUPPORTED_VERSION, refuse)
}

function refusingHandler<Request, Response>(
  api: Api<Request, Response>,
  errorCode: number,
  refuse: ErrorResponseBuilder<Request, Response>,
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
