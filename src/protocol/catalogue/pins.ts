import type { EntryKind } from './entry.ts'
import { GROUPS } from './groups.ts'
import { KAFKA_GROUPS } from './kafka-cluster.ts'
import type { TopicEntry } from './topics.ts'

/** Records that clients depend on a topic's partition numbers, so that these must not change. */
export type Pin = {
  /** The id of the topic's entry. A pin with another id has no effect. */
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
 * Returns a test of whether clients depend on a topic's partition numbers at a broker group, even a removed one. Kafka
 * clients are refused a topic with queues outside their cluster, so they have never seen those numbers.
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
