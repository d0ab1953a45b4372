import { array, bytes, int16, int32, string, struct } from '../gateway/codec/schema.ts'
import { WireWriter } from '../gateway/codec/wire-writer.ts'
import type { NamedPartitions } from '../gateway/groups/consumer-protocol.ts'

const layout = struct({
  version: int16,
  topics: array(string),
  userData: bytes,
  owned: array(struct({ topic: string, partitions: array(int32) })),
})

/** The metadata of a classic consumer that keeps its partitions while it joins. */
export function cooperativeSubscription(topics: readonly string[], owned: NamedPartitions): Buffer {
  const writer = new WireWriter().begin()
  layout.write(writer, { version: 1, topics, owned }, 0)
  return writer.take()
}
