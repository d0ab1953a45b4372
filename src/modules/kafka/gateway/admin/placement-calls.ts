import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  bool,
  type Draft,
  int8,
  int16,
  int32,
  nullable,
  since,
  string,
  struct,
  type ValueOf,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { findTopic, isTopic } from '../partitions.ts'
import type { ErrorFields } from '../refusal.ts'
import { replicaIdsOf } from '../topics/cluster-calls.ts'
import {
  CHANGE_CALL_OPTIONS,
  DESCRIBE_ACTIONS,
  errorFields,
  requireCluster,
  topicPartitions,
} from './admin-call.ts'

const topicResults = array(
  struct({ name: string, partitions: array(struct({ partition: int32, ...errorFields })) }),
)
const brokerIds = array(int32)

export const ElectLeaders = defineApi({
  key: 43,
  name: 'ElectLeaders',
  versionMin: 0,
  versionMax: 2,
  flexibleSince: 2,
  request: struct({ electionType: since(1, int8), topics: nullable(topicPartitions), timeoutMs: int32 }),
  response: struct({ throttleTimeMs: int32, errorCode: since(1, int16), topics: topicResults }),
})

export const AlterPartitionReassignments = defineApi({
  key: 45,
  name: 'AlterPartitionReassignments',
  versionMin: 0,
  versionMax: 1,
  flexibleSince: 0,
  request: struct({
    timeoutMs: int32,
    mayChangeFactor: since(1, bool),
    topics: array(
      struct({
        name: string,
        partitions: array(struct({ partition: int32, replicas: nullable(brokerIds) })),
      }),
    ),
  }),
  response: struct({
    throttleTimeMs: int32,
    mayChangeFactor: since(1, bool),
    ...errorFields,
    topics: topicResults,
  }),
})

export const ListPartitionReassignments = defineApi({
  key: 46,
  name: 'ListPartitionReassignments',
  versionMin: 0,
  versionMax: 0,
  flexibleSince: 0,
  request: struct({ timeoutMs: int32, topics: nullable(topicPartitions) }),
  response: struct({
    throttleTimeMs: int32,
    ...errorFields,
    topics: array(
      struct({
        name: string,
        partitions: array(
          struct({ partition: int32, replicas: brokerIds, adding: brokerIds, removing: brokerIds }),
        ),
      }),
    ),
  }),
})

type Outcome = Partial<ErrorFields>

/** Handles leader election and reassignment calls. They change nothing: a partition stays in its broker group. */
export function placementHandlers(parts: GatewayParts): AnyHandler[] {
  const atGroup = (name: string, partition: number, outcomeAt: (group: string) => Outcome): Outcome => {
    const topic = findTopic(parts, name)
    if (!isTopic(topic)) return { errorCode: topic.errorCode }
    const place = topic.placeOf(partition)
    return place ? outcomeAt(place.group) : { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
  }
  return [
    defineHandler({
      ...CHANGE_CALL_OPTIONS,
      api: ElectLeaders,
      audit: 'none',
      handle: ({ topics }, call) => {
        requireCluster(parts, call, ['Update'])
        const notNeeded = { errorCode: ErrorCode.ELECTION_NOT_NEEDED }
        return {
          topics: electionResultsOf(topics, (name, partition) => atGroup(name, partition, () => notNeeded)),
        }
      },
      refuse: ({ topics }, { errorCode }) => ({
        errorCode,
        topics: electionResultsOf(topics, () => ({ errorCode })),
      }),
    }),
    defineHandler({
      ...CHANGE_CALL_OPTIONS,
      api: AlterPartitionReassignments,
      audit: 'none',
      handle: async (request, call) => {
        requireCluster(parts, call, ['Update'])
        await parts.cluster.lookUp?.([])
        const presentAt = (group: string): string => replicaIdsOf(parts.cluster.viewOf(group)).join()
        const topics = request.topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partition, replicas }) => ({
            partition,
            ...atGroup(name, partition, (group) => reassignmentOutcomeOf(replicas, presentAt(group))),
          })),
        }))
        return { mayChangeFactor: request.mayChangeFactor, topics }
      },
      refuse: (_, error) => error,
    }),
    defineHandler({
      api: ListPartitionReassignments,
      role: 'any',
      permissions: 'perItem',
      audit: 'none',
      skipsBarrier: true,
      handle: (_, call) => {
        requireCluster(parts, call, DESCRIBE_ACTIONS)
        return {}
      },
      refuse: (_, error) => error,
    }),
  ]
}

/** Builds the ElectLeaders results. A request for all topics (null) gets none, as no partition needs an election. */
function electionResultsOf(
  topics: ValueOf<typeof topicPartitions> | null,
  outcomeOf: (name: string, partition: number) => Outcome,
): Draft<ValueOf<typeof topicResults>> {
  return (topics ?? []).map(({ name, partitions }) => ({
    name,
    partitions: partitions.map((partition) => ({ partition, ...outcomeOf(name, partition) })),
  }))
}

/** The outcome of a reassignment. Only the current replica list is accepted; null `replicas` is a cancellation. */
function reassignmentOutcomeOf(replicas: readonly number[] | null, present: string): Outcome {
  if (!replicas) return { errorCode: ErrorCode.NO_REASSIGNMENT_IN_PROGRESS }
  if (replicas.join() === present) return {}
  return {
    errorCode: ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    errorMessage: `the replicas are always ${present}`,
  }
}
