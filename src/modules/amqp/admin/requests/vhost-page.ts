import { ReportSlices } from '../../../../broker/admin/reports/report-page.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { pageOf } from '../../model/listing.ts'
import { PAGE_BYTES_MAX, PAGE_ITEMS_MAX, type VhostPage } from '../../model/types/vhost-reports.ts'
import { readCount } from './vhost-fields.ts'

interface Listing<Item> {
  /** The items to page through. The iterator may yield undefined to let a long search pause. */
  readonly items: Iterable<Item | undefined>
  /** Returns the text by which an item is searched and sorted. */
  readonly nameOf: (item: Item) => string
  /** If set, items are sorted by this number instead of by name, largest first. */
  readonly figureOf?: ((item: Item) => number) | undefined
  readonly isVisible: (item: Item) => boolean
  /** Builds an item's response row. Returns undefined if the item was deleted meanwhile. */
  readonly rowOf: (item: Item) => object | undefined | Promise<object | undefined>
  /** The size limit of a page. Default: `PAGE_BYTES_MAX`. */
  readonly bytesMax?: number
}

export function rangeOf(request: Request): { readonly skip: number; readonly countMax: number } {
  return {
    skip: readCount(request, 'skip') ?? 0,
    countMax: readCount(request, 'max', PAGE_ITEMS_MAX) ?? PAGE_ITEMS_MAX,
  }
}

/** Returns the requested page of a list. The page ends early at its size limit, such as with large arguments. */
export async function requestedPage<Item>(
  broker: Broker,
  request: Request,
  listing: Listing<Item>,
): Promise<VhostPage<object>> {
  const { bytesMax = PAGE_BYTES_MAX, figureOf, isVisible, nameOf, rowOf } = listing
  const sought = request.optionalText('contains') ?? ''
  const page = await pageOf(broker.host.clock, listing.items, {
    ...rangeOf(request),
    keyOf: figureOf ? (item) => -figureOf(item) : nameOf,
    matches: (item) => nameOf(item).includes(sought) && isVisible(item),
  })
  const slices = new ReportSlices(broker)
  const items: object[] = []
  let length = 0
  for (const item of page.items) {
    const row = await rowOf(item)
    if (!row) continue
    items.push(row)
    length += JSON.stringify(row).length
    if (length > bytesMax) break
    if (slices.isDue()) await slices.pause()
  }
  return { items, total: page.matchCount }
}
