import { authorizedOperations } from '../authorized-operations.ts'
import { defineApi } from '../codec/api.ts'
import {
  array,
  bool,
  int8,
  int16,
  int32,
  nullable,
  optional,
  since,
  string,
  struct,
  uuid,
  type ValueOf,
  withDefault,
} from '../codec/schema.ts'
import { type Partitions, partitionsFrom } from './partition-sets.ts'

export const topicPartitions = array(struct({ topicId: uuid, partitions: array(int32) }))

/** Kafka's ConsumerGroupHeartbeat API (KIP-848). In a request, null and -1 mean that a field is unchanged. */
export const ConsumerGroupHeartbeat = defineApi({
  key: 68,
  name: 'ConsumerGroupHeartbeat',
  versionMin: 0,
  versionMax: 1,
  flexibleSince: 0,
  request: struct({
    groupId: string,
    memberId: string,
    epoch: int32,
    instanceId: nullable(string),
    rackId: nullable(string),
    rebalanceTimeoutMs: withDefault(int32, -1),
    names: nullable(array(string)),
    pattern: since(1, nullable(string)),
    assignor: nullable(string),
    owned: nullable(topicPartitions),
  }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullable(string),
    memberId: nullable(string),
    epoch: int32,
    heartbeatMs: int32,
    assignment: optional(struct({ topics: topicPartitions })),
  }),
})

const namedAssignment = struct({
  topics: array(struct({ topicId: uuid, name: string, partitions: array(int32) })),
})

export const ConsumerGroupDescribe = defineApi({
  key: 69,
  name: 'ConsumerGroupDescribe',
  versionMin: 0,
  versionMax: 1,
  flexibleSince: 0,
  request: struct({ groups: array(string), includeAuthorizedOperations: bool }),
  response: struct({
    throttleTimeMs: int32,
    groups: array(
      struct({
        errorCode: int16,
        errorMessage: nullable(string),
        groupId: string,
        state: string,
        epoch: int32,
        targetEpoch: int32,
        assignor: string,
        members: array(
          struct({
            memberId: string,
            instanceId: nullable(string),
            rackId: nullable(string),
            epoch: int32,
            clientId: string,
            clientHost: string,
            names: array(string),
            pattern: nullable(string),
            assignment: namedAssignment,
            target: namedAssignment,
            // The member's protocol: 0 is classic, 1 is consumer (KIP-848).
            type: since(1, withDefault(int8, -1)),
          }),
        ),
        authorizedOperations,
      }),
    ),
  }),
})

export function toWire(all: Partitions): ValueOf<typeof topicPartitions> {
  return [...all].map(([id, partitions]) => ({
    topicId: Buffer.from(id, 'base64url'),
    partitions: [...partitions].sort((a, b) => a - b),
  }))
}

export function fromWire(topics: ValueOf<typeof topicPartitions>): Partitions {
  return partitionsFrom(topics.map(({ partitions, topicId }) => [topicId.toString('base64url'), partitions]))
}
