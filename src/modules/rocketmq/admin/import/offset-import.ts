import {
  type ImportedOffset,
  KAFKA_START_GROUP,
  type OffsetOutcome,
} from '../../../../protocol/body/import-bodies.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import type { ImportJob } from './import-job.ts'
import type { QueueCopy } from './queue-copy.ts'
import type { SourceBroker } from './source-broker.ts'
import type { TargetBroker } from './target-broker.ts'

const reasonByOutcome: Readonly<Partial<Record<OffsetOutcome, string>>> = {
  ahead:
    'The group is further at the target, and stays there. That is right if its consumers have moved there. Otherwise ternmq offset reset moves it back.',
  consuming:
    'The group has consumers at the target, so it is not moved. They get messages that it has consumed at the source.',
  blocked:
    'The target has messages of its own among the imported ones. The group is not moved past them, and gets the later ones again. ternmq offset reset moves it.',
}

const HIDDEN_RECORDS_REASON =
  'The source hides its first records from Kafka consumers, but the target has messages of its own among them, or a group has not read them. Delete them with kafka-delete-records.sh.'

/** The offset of a group in a queue of the source. */
export interface QueueOffset {
  readonly group: string
  readonly queue: QueueCopy
  readonly offset: number
}

/**
 * Returns a source broker's consumer offsets that the target does not have yet.
 * @param queueOf returns undefined for a group or queue that is not imported
 */
export function changedOffsets(
  { offsets }: SourceBroker,
  queueOf: (group: string, topic: string, queueId: number) => QueueCopy | undefined,
): QueueOffset[] {
  return offsets.flatMap(({ group, topic, queues }) =>
    [...queues].flatMap(([queueId, committed]) => {
      const queue = queueOf(group, topic, queueId)
      if (!queue || committed < 0) return []
      const offset = Math.min(committed, queue.range.maxOffset)
      return queue.groupOffsets?.get(group) === offset ? [] : [{ group, queue, offset }]
    }),
  )
}

/** Returns a source queue's start offset for Kafka clients, if it has one that the target does not have yet. */
export function changedKafkaStart(queue: QueueCopy): QueueOffset[] {
  const [group, offset] = [KAFKA_START_GROUP, queue.range.topicStart]
  return offset === undefined || queue.groupOffsets?.get(group) === offset ? [] : [{ group, queue, offset }]
}

/** Sets the consumer offsets at the target. The queues must have been copied up to these offsets. */
export async function importOffsets(
  { report }: ImportJob,
  target: TargetBroker,
  changed: readonly QueueOffset[],
): Promise<void> {
  const entries = changed.map(
    ({ group, offset, queue: { from, queueId, end, firstOwn, range } }): ImportedOffset => ({
      ...{ group, topic: from.topic, queueId },
      ...{ sourceOffset: offset, metadata: range.metadata?.get(group), end, firstOwn },
    }),
  )
  for (const [index, outcome] of (await target.importOffsets(entries)).entries()) {
    const { group, offset, queue } = changed[index] as QueueOffset
    const { topic } = queue.from
    queue.groupOffsets = (queue.groupOffsets ?? new Map<string, number>()).set(group, offset)
    if (group === KAFKA_START_GROUP) {
      if (outcome === 'blocked')
        report.addSkipped({ what: 'offset', name: `start of ${topic}`, reason: HIDDEN_RECORDS_REASON })
      continue
    }
    if (outcome === 'moved') report.counts.offsets++
    const reason = reasonByOutcome[outcome]
    const isUsual = outcome === 'ahead' && groupOfTopic(topic) !== undefined
    if (reason && !isUsual) report.addSkipped({ what: 'offset', name: `${group} in ${topic}`, reason })
  }
}
