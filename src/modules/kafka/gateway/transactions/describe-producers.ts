import { MqError } from '../../../../base/errors.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, type Draft, int16, int32, int64, nullable, string, struct } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { queuesOf } from './add-to-transaction.ts'

const SEQUENCE_MAX = 2 ** 31 - 1

export const DescribeProducers = defineApi({
  key: 61,
  name: 'DescribeProducers',
  versionMin: 0,
  versionMax: 0,
  flexibleSince: 0,
  request: struct({ topics: array(struct({ name: string, partitions: array(int32) })) }),
  response: struct({
    throttleTimeMs: int32,
    topics: array(
      struct({
        name: string,
        partitions: array(
          struct({
            partition: int32,
            errorCode: int16,
            errorMessage: nullable(string),
            producers: array(
              struct({
                producerId: int64,
                epoch: int32,
                lastSequence: int32,
                lastMs: int64,
                coordinatorEpoch: int32,
                transactionOffset: int64,
              }),
            ),
          }),
        ),
      }),
    ),
  }),
})

type Producers = ResponseOf<typeof DescribeProducers>['topics'][number]['partitions'][number]['producers']

export function describeProducers(parts: GatewayParts): AnyHandler {
  return defineHandler({
    api: DescribeProducers,
    role: 'leader',
    permissions: 'perItem',
    audit: 'none',
    handle: ({ topics }, call) => {
      // Describe a repeated partition only once, because it can have many producers.
      const seen = new Map<string, Set<number>>()
      return {
        topics: topics.map(({ name, partitions }) => {
          const queueOf = queuesOf(parts, call, name, 'Sub')
          const ofTopic = seen.get(name) ?? new Set()
          seen.set(name, ofTopic)
          const isNew = (partition: number): boolean => ofTopic.size < ofTopic.add(partition).size
          return {
            name,
            partitions: partitions.filter(isNew).map((partition) => {
              const queue = queueOf(partition)
              if (typeof queue === 'number') return { partition, errorCode: queue }
              if (queue.owner !== parts.state.peers.own)
                return { partition, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
              return { partition, producers: producersOf(parts, queue) }
            }),
          }
        }),
      }
    },
    refuse: ({ topics }, error) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((partition) => ({ partition, ...error })),
      })),
    }),
  })
}

/** Lists a partition's producers. @throws MqError busy while their state is still loading */
function producersOf({ broker }: GatewayParts, { queueId, topic }: TopicQueue): Draft<Producers> {
  const queue = broker.store.queues.existing(topic, queueId)
  if (!queue) return []
  if (!broker.producers.isKnown(queue))
    throw new MqError('busy', 'the broker is still reading the producers of this partition')
  return broker.producers
    .producersOf(queue)
    .map(({ batches, epoch, lastMs, nextSequence, open, producerId }) => ({
      producerId,
      epoch,
      lastSequence: batches.length === 0 ? -1 : (nextSequence + SEQUENCE_MAX) % (SEQUENCE_MAX + 1),
      lastMs,
      coordinatorEpoch: 0,
      transactionOffset: open?.firstOffset ?? -1,
    }))
}
