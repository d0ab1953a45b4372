import { mapConcurrently } from '../../../../base/map-concurrently.ts'
import { whenLoaded } from '../../../../base/not-loaded.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { queueEndAt } from '../../../../broker/topics/offsets/log-epochs.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi } from '../codec/api.ts'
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
  type ValueOf,
  withDefault,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { KafkaTopic } from '../kafka-topic.ts'
import { missingPartitionCodeOf } from '../partitions.ts'
import { permittedTopic, searchConcurrencyOf, unreadableCode } from './readable.ts'

const requestedPartition = struct({
  partition: int32,
  currentLeaderEpoch: withDefault(int32, -1),
  leaderEpoch: int32,
})

const epochEnd = struct({
  errorCode: int16,
  partition: int32,
  leaderEpoch: withDefault(int32, -1),
  endOffset: withDefault(int64, -1),
})

type EpochEnd = Draft<ValueOf<typeof epochEnd>>

/** Starts at version 2, because only brokers send earlier versions. */
export const OffsetForLeaderEpoch = defineApi({
  key: 23,
  name: 'OffsetForLeaderEpoch',
  versionMin: 2,
  versionMax: 4,
  flexibleSince: 4,
  request: struct({
    replicaId: since(3, withDefault(int32, -2)),
    topics: array(struct({ topic: string, partitions: array(requestedPartition) })),
  }),
  response: struct({
    throttleTimeMs: int32,
    topics: array(struct({ topic: string, partitions: array(epochEnd) })),
  }),
})

/** Compares a client's leader epoch with the current one. An error makes it validate its position (KIP-320). */
export function epochErrorOf({ broker: { history }, log }: GatewayParts, given: number): number {
  if (given < 0 || given === history.epoch) return ErrorCode.NONE
  history.sawEpoch(given)
  if (given < history.epoch) return history.isOwnEpoch(given) ? ErrorCode.NONE : ErrorCode.FENCED_LEADER_EPOCH
  log.warn(
    { clientEpoch: given, epoch: history.epoch },
    'a Kafka client knows a later leader epoch than this broker. If that continues, check the clocks and restart the client',
  )
  return ErrorCode.UNKNOWN_LEADER_EPOCH
}

/**
 * The leader epoch of an offset. Records retained beyond the log get the epoch of the log's start.
 * @param logOffset the record's position in the commit log, if known
 * @throws NotLoadedError and the disk's error, if `logOffset` is omitted
 */
export function epochAt(
  { history, store }: Broker,
  view: QueueView,
  offset: number,
  logOffset?: number,
): number {
  const { queue } = view
  if (offset >= queue.maxOffset) return history.epoch
  const run = logOffset === undefined && view.isLocal(offset) && store.sealed.remoteRun(queue, offset)
  if (run) {
    const first = history.epochs.numberAt(run.firstPosition)
    if ((offset <= run.from && !run.isCut) || first === history.epochs.numberAt(run.lastPosition))
      return first
  }
  const at = view.isLocal(offset)
    ? (logOffset ?? store.sealed.entryFrom(queue, offset)?.physicalOffset)
    : store.log.minOffset
  return history.epochs.numberAt(at ?? store.confirmedEnd)
}

/** Handles OffsetForLeaderEpoch, by which a consumer detects that records it has read were truncated. */
export function offsetForLeaderEpoch(parts: GatewayParts): AnyHandler {
  return defineHandler({
    api: OffsetForLeaderEpoch,
    role: 'leader',
    permissions: 'perItem',
    audit: 'none',
    handle: async (request, call) => {
      const slices = new WorkSlices(parts.broker.host.clock, 4096)
      const topics: { topic: string; partitions: EpochEnd[] }[] = []
      for (const { partitions: asked, topic: name } of request.topics) {
        const topic = permittedTopic(parts, call, name, ['Sub', 'Get', 'List'])
        const partitions = await mapConcurrently(asked, searchConcurrencyOf(parts.broker), async (each) => {
          if (slices.isDue()) await slices.pause()
          return { partition: each.partition, ...(await epochEndOf(parts, topic, each)) }
        })
        topics.push({ topic: name, partitions })
        if (slices.isDue()) await slices.pause()
      }
      return { topics }
    },
    refuse: ({ topics }, { errorCode }) => ({
      topics: topics.map(({ partitions, topic }) => ({
        topic,
        partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
      })),
    }),
  })
}

async function epochEndOf(
  parts: GatewayParts,
  topic: KafkaTopic | number,
  asked: ValueOf<typeof requestedPartition>,
): Promise<EpochEnd> {
  const { history, store } = parts.broker
  const { currentLeaderEpoch, leaderEpoch, partition } = asked
  if (typeof topic === 'number') return { errorCode: topic }
  const [local, queueId] = [topic.local, topic.queueOf(partition)]
  if (!local || queueId < 0) return { errorCode: missingPartitionCodeOf(topic, partition) }
  // Refuse an epoch newer than ours. Kafka returns no offset, which makes the client apply `auto.offset.reset`.
  const errorCode = epochErrorOf(parts, leaderEpoch > history.epoch ? leaderEpoch : currentLeaderEpoch)
  if (errorCode !== ErrorCode.NONE || leaderEpoch < 0) return { errorCode }
  try {
    const queue = store.queues.queue(local.queues, queueId)
    const { next, number } = history.epochs.lastCommonEpoch(leaderEpoch)
    return {
      leaderEpoch: number,
      endOffset: next ? await whenLoaded(() => queueEndAt(queue, next.start)) : queue.nextOffset,
    }
  } catch (error) {
    return { errorCode: unreadableCode(parts, local, queueId, error) }
  }
}
