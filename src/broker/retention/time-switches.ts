import type { Logger } from '../../base/host.ts'
import type { FormatFeature } from '../../base/release.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { BrokerFeature } from '../tables/lifecycle/broker-feature.ts'
import type { TopicTable } from '../tables/metadata/topic-table.ts'
import type { QueueViews } from '../topics/view/queue-views.ts'
import type { TimeSwitches, TopicPolicies } from './topic-policies.ts'

const TIME_TYPE_RANGES: FormatFeature = { name: 'time-type-ranges', level: 4 }

interface TimestampTypeParts {
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly policies: TopicPolicies
  readonly views: QueueViews
  readonly log: Logger
}

/** Keeps the timestamps of stored records when `message.timestamp.type` changes. Must start before any append. */
export function timestampTypeFeature(parts: TimestampTypeParts): BrokerFeature {
  return {
    start: () => {
      parts.policies.switchTimeType = (topic) => addSwitchAtQueueEnds(parts, topic)
      for (const topic of parts.policies.table.all.keys()) clampSwitchesToQueueEnds(parts, topic)
    },
  }
}

/** Returns a topic's timestamp type switches, plus a new one at each queue's end. @throws the disk's error */
function addSwitchAtQueueEnds(
  { log, policies, store, topics, views }: TimestampTypeParts,
  name: string,
): TimeSwitches {
  const switches = new Map<number, number[]>()
  const topic = topics.get(name)
  if (!topic) return switches
  const before = policies.of(name).timeSwitches
  const readable = Array.from({ length: topic.readQueueNums }, (_, id) => id)
  // Include queues beyond the topic's queue count, because they can become readable again.
  const stored = [...topic.queues.queues.keys(), ...store.queues.folders.queueIdsOnDisk(name)]
  for (const id of new Set([...readable, ...stored, ...before.keys()])) {
    const queue = store.queues.existing(name, id)
    if (!queue) continue
    const { start } = views.of(queue, 'all')
    const end = queue.nextOffset
    const offsets = clampSwitches([...(before.get(id) ?? []), end], end).filter((offset) => offset > start)
    if (offsets.length > 0) switches.set(id, offsets)
  }
  if (switches.size === 0) return switches
  if (store.features.allows(TIME_TYPE_RANGES)) {
    store.features.use(TIME_TYPE_RANGES)
    return switches
  }
  log.warn(
    { topic: name },
    `the new message.timestamp.type also applies to stored records, because the feature level is below ${TIME_TYPE_RANGES.level}. To keep their times, undo the change, and first run: ternmq cluster upgrade`,
  )
  return new Map()
}

/** Caps the offsets of timestamp type changes at the queue ends, as a power loss or promotion can cut the log. */
function clampSwitchesToQueueEnds({ policies, store }: TimestampTypeParts, topic: string): void {
  const policy = policies.of(topic)
  const lowered = [...policy.timeSwitches]
    .filter(([id, offsets]) => !store.queues.reaches(topic, id, offsets.at(-1) ?? 0))
    .map(
      ([id, offsets]) =>
        [id, clampSwitches(offsets, store.queues.existing(topic, id)?.nextOffset ?? 0)] as const,
    )
  if (lowered.length > 0)
    policies.table.set(topic, { ...policy, timeSwitches: new Map([...policy.timeSwitches, ...lowered]) })
}

/** Caps the offsets at which the timestamp type changes at `end`. Two changes at one offset cancel each other. */
function clampSwitches(offsets: readonly number[], end: number): number[] {
  const earlier = offsets.filter((offset) => offset < end)
  return (offsets.length - earlier.length) % 2 === 0 ? earlier : [...earlier, end]
}
