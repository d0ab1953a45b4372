import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { TransactionState } from '../../model/transaction-state.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, type Draft, int16, int32, string, struct } from '../codec/schema.ts'
import { requireGroup } from '../groups/group-access.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { findTopic, isTopic } from '../partitions.ts'
import { additionsOf, type Owned } from './branches/branch-calls.ts'
import {
  fencedByVersion,
  producerFields,
  type TransactionCoordinator,
  withOpenTransaction,
} from './coordinator.ts'
import type { StuckProducers } from './stuck-producers.ts'
import { minCopiesOf } from './transaction-copies.ts'

/** Ends at version 3, because only brokers send later versions. */
export const AddPartitionsToTxn = defineApi({
  key: 24,
  name: 'AddPartitionsToTxn',
  versionMin: 0,
  versionMax: 3,
  flexibleSince: 3,
  request: struct({ ...producerFields, topics: array(struct({ name: string, partitions: array(int32) })) }),
  response: struct({
    throttleTimeMs: int32,
    topics: array(
      struct({ name: string, partitions: array(struct({ partition: int32, errorCode: int16 })) }),
    ),
  }),
})

export const AddOffsetsToTxn = defineApi({
  key: 25,
  name: 'AddOffsetsToTxn',
  versionMin: 0,
  versionMax: 4,
  flexibleSince: 3,
  request: struct({ ...producerFields, groupId: string }),
  response: struct({ throttleTimeMs: int32, errorCode: int16 }),
})

type Request = RequestOf<typeof AddPartitionsToTxn>
type Response = Draft<ResponseOf<typeof AddPartitionsToTxn>>

/** Adds all partitions of a request, or none. */
export function addPartitionsToTxn(parts: GatewayParts, coordinator: TransactionCoordinator): AnyHandler {
  const transactions = parts.state.producerTransactions
  const addedIn = ({ id, participants }: TransactionState): ((queue: Owned<TopicQueue>) => boolean) => {
    const others = new Set(
      participants.flatMap(({ owner, queues }) => queues.map((each) => keyOf(owner, each))),
    )
    return (queue) =>
      queue.owner === parts.state.peers.own
        ? transactions.accepts(id, queue)
        : others.has(keyOf(queue.owner, queue))
  }
  return defineHandler({
    api: AddPartitionsToTxn,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) =>
      coordinator.withProducer(request, call, async (state) => {
        const added = new Map<string, Owned<TopicQueue>>()
        const isAdded = addedIn(state)
        let hasFailed = false
        const refusal = responseOf(request, (name) => {
          const queueOf = queuesOf(parts, call, name, 'Pub')
          return (partition) => {
            const queue = queueOf(partition)
            hasFailed ||= typeof queue === 'number'
            if (typeof queue === 'number') return queue
            if (!isAdded(queue)) added.set(`${name} ${partition}`, queue)
            return ErrorCode.OPERATION_NOT_ATTEMPTED
          }
        })
        if (hasFailed) return refusal
        const additions = additionsOf([...added.values()], [])
        if (added.size > 0)
          await coordinator.add(withOpenTransaction(state, transactions.nowMs), additions, call)
        return responseOf(request, () => () => ErrorCode.NONE)
      }),
    refuse: (request, { errorCode }, caller) =>
      responseOf(request, () => () => fencedByVersion(errorCode, caller, 2)),
  })
}

export function addOffsetsToTxn(
  parts: GatewayParts,
  coordinator: TransactionCoordinator,
  stuck: StuckProducers,
): AnyHandler {
  const transactions = parts.state.producerTransactions
  return defineHandler({
    api: AddOffsetsToTxn,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) =>
      coordinator.withId(request.transactionalId, call, async (known) => {
        // Let librdkafka's invalidated producer pass: it asks for a new id only if its offsets and abort are refused.
        if (known && isLibrdkafka(call.connection) && coordinator.isRetired(known, request)) {
          stuck.expectNewId(known, call.connection)
          return {}
        }
        const state = coordinator.requireCurrentProducer(known, request, call)
        const group = requireGroup(call, request.groupId, ['Sub'])
        const next = { ...withOpenTransaction(state, transactions.nowMs), groups: [...state.groups, group] }
        if (!state.groups.includes(group))
          await transactions.change({ ...next, minCopies: minCopiesOf(parts, next) })
        stuck.expectOffsets(state.id, call.connection)
        return {}
      }),
    refuse: (_, { errorCode }, caller) => ({ errorCode: fencedByVersion(errorCode, caller, 2) }),
  })
}

/** Returns a function that gives the queue of a partition of this topic, or an error code. */
export function queuesOf(
  parts: GatewayParts,
  caller: KafkaCaller,
  name: string,
  action: 'Pub' | 'Sub',
): (partition: number) => Owned<TopicQueue> | number {
  if (!caller.mayUseTopic(name, [action])) return () => ErrorCode.TOPIC_AUTHORIZATION_FAILED
  const topic = findTopic(parts, name, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  if (!isTopic(topic)) return () => topic.errorCode
  return (partition) => {
    const place = topic.placeOf(partition)
    return place
      ? { owner: place.group, topic: topic.name, queueId: place.queueId }
      : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }
}

function keyOf(owner: string, { queueId, topic }: TopicQueue): string {
  return `${topic} ${queueId} ${owner}`
}

function responseOf({ topics }: Request, codesOf: (name: string) => (partition: number) => number): Response {
  return {
    topics: topics.map(({ name, partitions }) => {
      const codeOf = codesOf(name)
      return { name, partitions: partitions.map((each) => ({ partition: each, errorCode: codeOf(each) })) }
    }),
  }
}
