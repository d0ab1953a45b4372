import { ReportSlices } from '../../../../broker/admin/reports/report-page.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { pageOf } from '../../model/listing.ts'
import { type HostPage, PAGE_BYTES_MAX, PAGE_ITEMS_MAX } from '../../model/types/host-reports.ts'
import { countOf } from './host-fields.ts'

interface Listing<Item> {
  /** See `pageOf`. */
  readonly items: Iterable<Item | undefined>
  /** The text that is searched and sorted. */
  readonly nameOf: (item: Item) => string
  /** Sorts by a figure instead, the largest first. */
  readonly figureOf?: ((item: Item) => number) | undefined
  readonly isVisible: (item: Item) => boolean
  /** Undefined if the item has gone meanwhile. */
  readonly rowOf: (item: Item) => object | undefined | Promise<object | undefined>
  /** Default: `PAGE_BYTES_MAX`. */
  readonly bytesMax?: number
}

export function rangeOf(request: Request): { readonly skip: number; readonly countMax: number } {
  return {
    skip: countOf(request, 'skip') ?? 0,
    countMax: countOf(request, 'max', PAGE_ITEMS_MAX) ?? PAGE_ITEMS_MAX,
  }
}

/** Returns the part of a list that a request asks for. Large arguments end it early. */
export async function hostPage<Item>(
  broker: Broker,
  request: Request,
  listing: Listing<Item>,
): Promise<HostPage<object>> {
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
