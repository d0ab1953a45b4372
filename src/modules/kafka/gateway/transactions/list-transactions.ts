import { kafkaTopicOf } from '../../model/names.ts'
import type { TransactionState, TransactionStatus } from '../../model/transaction-state.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  type Draft,
  int16,
  int32,
  int64,
  since,
  string,
  struct,
  withDefault,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'
import { mayUseTransactionalId } from './coordinator.ts'

const STATE_NAMES: Readonly<Record<TransactionStatus, string>> = {
  empty: 'Empty',
  open: 'Ongoing',
  committed: 'CompleteCommit',
  aborted: 'CompleteAbort',
}

/** Kafka's transaction state names. The last three never occur in TernMQ. */
const KNOWN_STATES = [
  ...Object.values(STATE_NAMES),
  'PrepareCommit',
  'PrepareAbort',
  'PrepareEpochFence',
  'Dead',
]

export const DescribeTransactions = defineApi({
  key: 65,
  name: 'DescribeTransactions',
  versionMin: 0,
  versionMax: 0,
  flexibleSince: 0,
  request: struct({ transactionalIds: array(string) }),
  response: struct({
    throttleTimeMs: int32,
    states: array(
      struct({
        errorCode: int16,
        transactionalId: string,
        state: string,
        timeoutMs: int32,
        startMs: withDefault(int64, -1),
        producerId: int64,
        producerEpoch: int16,
        topics: array(struct({ name: string, partitions: array(int32) })),
      }),
    ),
  }),
})

export const ListTransactions = defineApi({
  key: 66,
  name: 'ListTransactions',
  versionMin: 0,
  versionMax: 1,
  flexibleSince: 0,
  request: struct({
    states: array(string),
    producerIds: array(int64),
    durationMsMin: since(1, withDefault(int64, -1)),
  }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: int16,
    unknownStates: array(string),
    states: array(struct({ transactionalId: string, producerId: int64, state: string })),
  }),
})

type Description = Draft<ResponseOf<typeof DescribeTransactions>['states'][number]>

export function describeTransactions(parts: GatewayParts): AnyHandler {
  return defineHandler({
    api: DescribeTransactions,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: ({ transactionalIds }, call) => ({
      states: [...new Set(transactionalIds)].map((id) => ({
        transactionalId: id,
        ...describe(parts, call, id),
      })),
    }),
    refuse: ({ transactionalIds }, { errorCode }) => ({
      states: transactionalIds.map((transactionalId) => ({ transactionalId, errorCode })),
    }),
  })
}

/** Handles ListTransactions for this broker's ids only. Tools ask all brokers, and merge the lists. */
export function listTransactions(parts: GatewayParts): AnyHandler {
  const transactions = parts.state.producerTransactions
  return defineHandler({
    api: ListTransactions,
    role: 'any',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) => {
      const [states, producerIds] = [new Set(request.states), new Set(request.producerIds)]
      const beganMsMax = transactions.nowMs - request.durationMsMin
      const isListed = ({
        beganMs,
        branch,
        id,
        isCommitting,
        producerId,
        status,
      }: TransactionState): boolean =>
        !branch &&
        parts.state.slots.ownerOf(id) === parts.state.peers.own &&
        (states.size === 0 || states.has(stateNameOf({ isCommitting, status }))) &&
        (producerIds.size === 0 || producerIds.has(producerId)) &&
        (request.durationMsMin < 0 || (status === 'open' && beganMs < beganMsMax)) &&
        mayUseTransactionalId(parts, call, { id, anyOf: ['Get', 'Pub'], isQuiet: true })
      const listed = parts.cluster.isLeader ? [...transactions.all.values()].filter(isListed) : []
      return {
        unknownStates: [...states].filter((name) => !KNOWN_STATES.includes(name)),
        states: listed.map(({ id, isCommitting, producerId, status }) => ({
          transactionalId: id,
          producerId,
          state: stateNameOf({ isCommitting, status }),
        })),
      }
    },
    refuse: (_, { errorCode }) => ({ errorCode }),
  })
}

function stateNameOf({ isCommitting, status }: Pick<TransactionState, 'isCommitting' | 'status'>): string {
  return isCommitting ? 'PrepareCommit' : STATE_NAMES[status]
}

function describe(parts: GatewayParts, caller: KafkaCaller, id: string): Description {
  const { host } = parts.broker
  const { peers, producerTransactions, slots } = parts.state
  if (!mayUseTransactionalId(parts, caller, { id, anyOf: ['Get', 'Pub'] }))
    return { errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED }
  if (!slots.isServed(id)) return { errorCode: ErrorCode.NOT_COORDINATOR }
  const state = producerTransactions.all.get(id)
  if (!state || state.branch) return { errorCode: ErrorCode.TRANSACTIONAL_ID_NOT_FOUND }
  const topics = new Map<string, number[]>()
  for (const { owner, queues } of [{ owner: peers.own, queues: state.queues }, ...state.participants])
    for (const { queueId, topic } of queues) {
      const partition = topicOf(parts.broker, topic)?.partitionOf(queueId, owner) ?? -1
      if (partition < 0) continue
      const partitions = topics.get(topic) ?? []
      topics.set(topic, partitions)
      partitions.push(partition)
    }
  return {
    state: stateNameOf(state),
    timeoutMs: state.timeoutMs,
    startMs: state.status === 'open' ? state.beganMs + host.clock.nowMs() - producerTransactions.nowMs : -1,
    producerId: state.producerId,
    producerEpoch: state.epoch,
    topics: Array.from(topics, ([topic, partitions]) => ({
      name: kafkaTopicOf(topic) ?? topic,
      partitions,
    })).filter(({ name }) => caller.mayUseTopic(name, ['Get', 'Pub', 'Sub'], true)),
  }
}
