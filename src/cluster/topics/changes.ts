import { messageOf } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { withTimeout } from '../../base/with-timeout.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { PlacementCache } from '../placements.ts'

/** Maximum number of items per catalogue change, because an edit runs in one turn. */
export const ITEMS_PER_CHANGE = 125
const NAMESRV_MS_MAX = 1000

export type Masters = Pick<PlacementCache, 'masterNames'>

/** Applies a catalogue edit to any number of items, in batches. Only the last batch waits for the other groups. */
export async function changeEach<Item, Result>(
  { catalogue }: Broker,
  items: readonly Item[],
  edit: (draft: CatalogueDraft, item: Item) => Result,
  untilMs?: number,
): Promise<Result[]> {
  const results: Result[] = []
  for (let at = 0; at < items.length; at += ITEMS_PER_CHANGE) {
    const part = items.slice(at, at + ITEMS_PER_CHANGE)
    const reach = at + part.length < items.length ? 'here' : 'live'
    pushAll(
      results,
      await catalogue.change((draft) => part.map((item) => edit(draft, item)), { reach, untilMs }),
    )
  }
  return results
}

/** Returns the groups without a registered master, which a tool therefore misses. Empty if the NameServers fail. */
export async function unlistedGroups({ catalogue, host }: Broker, masters: Masters): Promise<string[]> {
  try {
    const listed = new Set(await withTimeout(host.clock, masters.masterNames(), NAMESRV_MS_MAX))
    if (!listed.has(catalogue.group)) return []
    return Array.from(catalogue.all(GROUPS), ([name]) => name).filter((name) => !listed.has(name))
  } catch (error) {
    host.log.warn(
      { error: messageOf(error) },
      'no NameServer responds, so a deletion leaves out groups that are down',
    )
    return []
  }
}
