import { createHash } from 'node:crypto'
import type { Clock } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { Topic, TopicTable } from '../../../broker/metadata/topic-table.ts'
import { kafkaTopicOf } from '../names.ts'
import { isVisible } from '../partitions.ts'

/**
 * The id of a topic is a hash of its name, so all members agree on it without a table. Only CreateTopics and
 * DeleteTopics have it: @platformatic/kafka knows no earlier versions of them.
 */
export function topicIdOf({ name }: Pick<Topic, 'name'>): Buffer {
  return createHash('sha256').update(name).digest().subarray(0, 16)
}

/** A topic in a request. It has a name, or else an id. */
export interface TopicReference {
  readonly name: string | null
  readonly topicId: Buffer
}

function hasName({ name }: TopicReference): boolean {
  return name !== null && name !== ''
}

/** Returns the Kafka name of each reference; undefined for an id that no topic has. */
export async function namesOf(
  references: readonly TopicReference[],
  topics: TopicTable,
  clock: Clock,
): Promise<(string | undefined)[]> {
  const isById = (each: TopicReference): boolean => !hasName(each) && each.topicId.some((byte) => byte !== 0)
  const byId = new Map<string, string | undefined>()
  const slices = new WorkSlices(clock)
  for (const topic of references.some(isById) ? topics.all().filter(isVisible) : []) {
    if (slices.isDue()) await slices.pause()
    byId.set(topicIdOf(topic).toString('hex'), kafkaTopicOf(topic.name))
  }
  return references.map((each) => (isById(each) ? byId.get(each.topicId.toString('hex')) : (each.name ?? '')))
}
