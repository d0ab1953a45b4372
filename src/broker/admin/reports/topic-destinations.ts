import type { Destination } from '../../../protocol/model/destinations.ts'
import { groupOfTopic } from '../../../protocol/model/names.ts'
import type { Broker } from '../../broker.ts'

/** Lists a broker's topics. They have no backlog here, because that belongs to their consumer groups. */
export function* topicDestinations(
  { host, offsets, topics }: Broker,
  sizes: ReadonlyMap<string, { readonly liveBytes: number }> | undefined,
): Iterable<Destination> {
  const monoMs = host.clock.monoMs()
  for (const { isDeleted, isSystem, name, puts } of topics.all()) {
    const bytes = sizes && (sizes.get(name)?.liveBytes ?? 0)
    // The retry and dead-letter topics of groups matter only if they take space.
    if (isDeleted || isSystem || (!bytes && groupOfTopic(name) !== undefined)) continue
    let outPerSecond = 0
    for (const { gets } of offsets.statesOf(name)) outPerSecond += gets.tps(monoMs)
    yield { kind: 'topic', name, bytes, inPerSecond: puts.tps(monoMs), outPerSecond }
  }
}
