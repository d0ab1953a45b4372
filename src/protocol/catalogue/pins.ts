import type { EntryKind } from './entry.ts'
import { GROUPS } from './groups.ts'
import { KAFKA_GROUPS } from './kafka-cluster.ts'
import type { TopicEntry } from './topics.ts'

/** Records that clients depend on a topic's partition numbers, so that these must not change. */
export type Pin = {
  /** The id of the pinned topic's catalogue entry. The pin has no effect on a topic with another id. */
  readonly id: string
  /** Whether the topic stores Kafka batches unsplit by default, at all broker groups. */
  readonly hasWholeBatches: boolean
}

/** The pins of the topics whose partition numbers must not change, by topic. */
export const PINS: EntryKind<Pin> = {
  name: 'topic-pin',
  read: (fields) => ({ id: fields.text('id'), hasWholeBatches: fields.flag('hasWholeBatches') }),
}

interface EntryReader {
  get<Value>(kind: EntryKind<Value>, key: string): Value | undefined
}

export function pinOf(catalogue: EntryReader, name: string, entry: TopicEntry | undefined): Pin | undefined {
  const pin = entry && catalogue.get(PINS, name)
  return pin?.id === entry?.id ? pin : undefined
}

/**
 * Returns a test of whether a topic's partition numbers are pinned at a broker group, even a removed one. Groups
 * outside the Kafka cluster do not count, because Kafka clients cannot use a topic with queues there.
 */
export function hasFixedNumbersAt(
  catalogue: EntryReader,
  name: string,
  entry: TopicEntry | undefined,
): (group: string) => boolean {
  const isPinned = pinOf(catalogue, name, entry) !== undefined
  return (group) =>
    isPinned && (catalogue.get(KAFKA_GROUPS, group) !== undefined || !catalogue.get(GROUPS, group))
}
