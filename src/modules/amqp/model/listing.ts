import type { Clock } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { endpointText } from '../../../base/written/address.ts'
import { type DestinationName, destinationKeyOf } from '../../../protocol/model/destinations.ts'
import { USES_MAX } from '../../../protocol/model/listed-client.ts'
import type { ChannelFacts, ConnectionFacts, ConsumerFacts, VhostConnection } from './types/clients.ts'

/** This many items are sorted without a pause. */
const SORT_RUN_LENGTH = 2048

export interface PageQuery<Item> {
  /** Returns an item's sort key. Items with equal keys keep their order. */
  keyOf(item: Item): string | number
  readonly matches?: ((item: Item) => boolean) | undefined
  readonly isReversed?: boolean | undefined
  readonly skip: number
  readonly countMax: number
}

export interface Page<Item> {
  readonly items: Item[]
  readonly matchCount: number
  readonly totalCount: number
}

interface Keyed<Item> {
  readonly key: string | number
  readonly item: Item
}

/**
 * Returns a filtered, sorted page without blocking. Memory grows with `skip + countMax`, not with the item count.
 * @param items may yield undefined to allow a pause during a long search
 */
export async function pageOf<Item>(
  clock: Clock,
  items: Iterable<Item | undefined>,
  query: PageQuery<Item>,
): Promise<Page<Item>> {
  const slices = new WorkSlices(clock, 16 * SORT_RUN_LENGTH)
  const end = query.skip + query.countMax
  const sign = query.isReversed ? -1 : 1
  const compare = (a: Keyed<Item>, b: Keyed<Item>): number =>
    sign * (a.key < b.key ? -1 : Number(a.key > b.key))
  let kept: Keyed<Item>[] = []
  let [matchCount, totalCount] = [0, 0]
  for (const item of items) {
    if (item !== undefined) totalCount++
    if (item !== undefined && (query.matches?.(item) ?? true)) {
      matchCount++
      kept.push({ key: query.keyOf(item), item })
    }
    if (kept.length >= Math.max(SORT_RUN_LENGTH, 2 * end))
      kept = (await sorted(kept, compare, slices)).slice(0, end)
    if (slices.isDue()) await slices.pause()
  }
  const page = (await sorted(kept, compare, slices)).slice(query.skip, end)
  return { items: page.map(({ item }) => item), matchCount, totalCount }
}

/** A stable merge sort that yields to the event loop. */
async function sorted<Item extends object>(
  items: Item[],
  compare: (a: Item, b: Item) => number,
  slices: WorkSlices,
): Promise<Item[]> {
  if (slices.isDue(SORT_RUN_LENGTH)) await slices.pause()
  if (items.length <= SORT_RUN_LENGTH) return items.sort(compare)
  const left = await sorted(items.slice(0, items.length >> 1), compare, slices)
  const right = await sorted(items.slice(left.length), compare, slices)
  for (let [at, leftAt] = [0, 0]; ; at++) {
    const a = left[leftAt]
    const b = right[at - leftAt]
    const next = a && (!b || compare(a, b) <= 0) ? left[leftAt++] : b
    if (!next) return items
    items[at] = next
    if (at % SORT_RUN_LENGTH === 0 && slices.isDue(SORT_RUN_LENGTH)) await slices.pause()
  }
}

export interface ListedConsumer {
  readonly connection: ConnectionFacts
  readonly channel: ChannelFacts
  readonly consumer: ConsumerFacts
}

export function* consumersOf(connections: Iterable<VhostConnection>): Iterable<ListedConsumer> {
  for (const each of connections) {
    const connection = each.facts()
    for (const channel of each.channels())
      for (const consumer of channel.consumers) yield { connection, channel, consumer }
  }
}

/** A connection's name in the tools: the name that its client has chosen, or else its user, and its address. */
export function clientNameOf({ clientProperties, remote, user }: ConnectionFacts): string {
  const { connection_name: name } = clientProperties
  return `${(typeof name === 'string' && name.slice(0, 255)) || user}@${endpointText(remote)}`
}

/** The first few different queues and exchanges that a client uses. At the default exchange, the key names a queue. */
export function usesOf(
  vhost: string,
  targets: readonly (readonly [exchange: string, key: string])[],
): DestinationName[] {
  const all = targets.map(
    ([exchange, key]): DestinationName =>
      exchange === '' ? { kind: 'queue', name: key, vhost } : { kind: 'exchange', name: exchange, vhost },
  )
  const distinct = new Map(all.map((each) => [destinationKeyOf(each), each]))
  return [...distinct.values()].slice(0, USES_MAX)
}
