import { MqError } from '../../../../base/errors.ts'
import { groupedBy } from '../../../../base/lists.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import { localBytesOf } from '../../../../broker/retention/topic-sizes.ts'
import { kafkaTopicOf } from '../../model/names.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  bool,
  type Draft,
  int16,
  int32,
  int64,
  nullable,
  since,
  string,
  struct,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'
import { findTopic, isTopic, isVisible } from '../partitions.ts'
import { DESCRIBE_ACTIONS, requireCluster, topicPartitions } from './admin-call.ts'

export const DescribeLogDirs = defineApi({
  key: 35,
  name: 'DescribeLogDirs',
  versionMin: 0,
  versionMax: 5,
  flexibleSince: 2,
  request: struct({ topics: nullable(topicPartitions) }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: since(3, int16),
    dirs: array(
      struct({
        errorCode: int16,
        path: string,
        topics: array(
          struct({
            name: string,
            partitions: array(
              struct({ partition: int32, sizeBytes: int64, offsetLag: int64, isFuture: bool }),
            ),
          }),
        ),
        totalBytes: since(4, int64),
        freeBytes: since(4, int64),
        isCordoned: since(5, bool),
      }),
    ),
  }),
})

export const AlterReplicaLogDirs = defineApi({
  key: 34,
  name: 'AlterReplicaLogDirs',
  versionMin: 0,
  versionMax: 2,
  flexibleSince: 2,
  request: struct({ dirs: array(struct({ path: string, topics: topicPartitions })) }),
  response: struct({
    throttleTimeMs: int32,
    topics: array(
      struct({ name: string, partitions: array(struct({ partition: int32, errorCode: int16 })) }),
    ),
  }),
})

type SizedTopic = Draft<ResponseOf<typeof DescribeLogDirs>['dirs'][number]['topics'][number]>

/** Handles the log directory calls. A broker reports its store as one directory, so no replica can move. */
export function logDirHandlers(parts: GatewayParts): AnyHandler[] {
  const { host, store } = parts.broker
  const local = { role: 'any', permissions: 'perItem', audit: 'none', skipsBarrier: true } as const
  return [
    defineHandler({
      ...local,
      api: DescribeLogDirs,
      handle: async (request, call) => {
        requireCluster(parts, call, DESCRIBE_ACTIONS)
        const path = store.settings.rootDir
        return { dirs: [{ path, ...host.disk.space(path), topics: await sizesOf(parts, request) }] }
      },
      refuse: (_, { errorCode }) => ({ errorCode }),
    }),
    defineHandler({
      ...local,
      api: AlterReplicaLogDirs,
      handle: (request, call) => {
        requireCluster(parts, call, ['Update'])
        return moveResponseOf(request, ({ name, partition, path }) => {
          if (path !== store.settings.rootDir) return ErrorCode.LOG_DIR_NOT_FOUND
          const topic = findTopic(parts, name)
          return isTopic(topic) && topic.queueOf(partition) >= 0
            ? ErrorCode.NONE
            : ErrorCode.REPLICA_NOT_AVAILABLE
        })
      },
      refuse: (request, { errorCode }) => moveResponseOf(request, () => errorCode),
    }),
  ]
}

/** Returns the partition sizes. As in Kafka, unknown partitions are left out, and repeated ones appear once. */
async function sizesOf(
  { broker }: GatewayParts,
  { topics }: RequestOf<typeof DescribeLogDirs>,
): Promise<SizedTopic[]> {
  const asked = topics && groupedBy(topics, ({ name }) => name)
  const slices = new WorkSlices(broker.host.clock)
  const sizeOf = async (topic: string, queueId: number): Promise<number> => {
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    if (!broker.store.isOpen) throw new MqError('shuttingDown', 'the broker is shutting down')
    const queue = broker.store.queues.existing(topic, queueId)
    return queue ? localBytesOf(await broker.retention.sizes.ofQueue(queue)) : 0
  }
  const sized: SizedTopic[] = []
  for (const { name: stored } of broker.topics.all().filter(isVisible)) {
    const [name, topic] = [kafkaTopicOf(stored), topicOf(broker, stored)]
    if (name === undefined || !topic) continue
    const wanted = asked
      ? new Set(asked.get(name)?.flatMap(({ partitions }) => partitions))
      : Array(topic.count).keys()
    const partitions = []
    for (const partition of [...wanted].filter((each) => topic.queueOf(each) >= 0))
      partitions.push({ partition, sizeBytes: await sizeOf(stored, topic.queueOf(partition)) })
    if (partitions.length > 0) sized.push({ name, partitions })
  }
  return sized
}

function moveResponseOf(
  { dirs }: RequestOf<typeof AlterReplicaLogDirs>,
  codeOf: (move: { path: string; name: string; partition: number }) => number,
): Draft<ResponseOf<typeof AlterReplicaLogDirs>> {
  const topics = dirs.flatMap(({ path, topics }) =>
    topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((partition) => ({
        partition,
        errorCode: codeOf({ path, name, partition }),
      })),
    })),
  )
  return { topics }
}
