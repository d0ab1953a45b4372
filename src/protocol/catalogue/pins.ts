import type { Kind } from './entry.ts'
import { GROUPS } from './groups.ts'
import { KAFKA_GROUPS } from './kafka-cluster.ts'
import type { TopicEntry } from './topics.ts'

/** Says that clients depend on the numbers of a topic's partitions. */
export type Pin = {
  /** That of the topic's entry. A pin with another id has no effect. */
  readonly id: string
  /** The topic's default at all groups. */
  readonly hasWholeBatches: boolean
}

/** By topic. */
export const PINS: Kind<Pin> = {
  name: 'topic-pin',
  read: (fields) => ({ id: fields.text('id'), hasWholeBatches: fields.flag('hasWholeBatches') }),
}

interface Entries {
  get<Value>(kind: Kind<Value>, key: string): Value | undefined
}

export function pinOf(catalogue: Entries, name: string, entry: TopicEntry | undefined): Pin | undefined {
  const pin = entry && catalogue.get(PINS, name)
  return pin?.id === entry?.id ? pin : undefined
}

/**
 * Whether clients depend on the numbers of a topic's partitions at a group, which may be removed. They are refused a topic
 * while it has queues outside their cluster, so they have never seen the numbers of those.
 */
export function fixedIn(
  catalogue: Entries,
  name: string,
  entry: TopicEntry | undefined,
): (group: string) => boolean {
  const isPinned = pinOf(catalogue, name, entry) !== undefined
  return (group) =>
    isPinned && (catalogue.get(KAFKA_GROUPS, group) !== undefined || !catalogue.get(GROUPS, group))
}
