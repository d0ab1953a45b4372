import type { Kind } from './entry.ts'
import type { TopicEntry } from './topics.ts'

/** Says that clients depend on the numbers of a topic's partitions. */
export type Pin = {
  /** That of the topic's entry. Release 0.8.0 leaves the pin when it deletes a topic. */
  readonly id: string
  /** The topic's default at all groups. */
  readonly hasWholeBatches: boolean
}

/** By topic. It is no field of the topic's entry, because release 0.8.0 would drop that. */
export const PINS: Kind<Pin> = {
  name: 'topic-pin',
  read: (fields) => ({ id: fields.text('id'), hasWholeBatches: fields.flag('hasWholeBatches') }),
}

export function pinOf(
  catalogue: { get<Value>(kind: Kind<Value>, key: string): Value | undefined },
  name: string,
  entry: TopicEntry | undefined,
): Pin | undefined {
  const pin = entry && catalogue.get(PINS, name)
  return pin?.id === entry?.id ? pin : undefined
}
