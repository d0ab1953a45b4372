// The query parameters of all lists: page, page_size, name, use_regex, sort, sort_reverse and columns.

import { MqError } from '../../../../../base/errors.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import { NamePattern } from '../../../../../base/name-pattern.ts'
import { WorkSlices } from '../../../../../base/work-slices.ts'
import { integerOf } from '../../../../../base/written/values.ts'
import { mapLazily } from '../../../../../protocol/json/lazy-json.ts'
import { type PageQuery, pageOf } from '../../../model/listing.ts'
import type { Binding } from '../../../model/types/definitions.ts'
import { fieldOf, isTable, type Table, type Value } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import type { ApiRequest } from './api-request.ts'
import { queryOtherGroups } from './other-groups.ts'
import { ApiError, json, streamedJson } from './responses.ts'

const PAGE_SIZE_MAX = 500

/** A list item. Its row is computed only if it is on the page, or if the list is sorted by a field. */
interface Entry {
  readonly vhost: string
  readonly name: string
  row(): Table
  /** Reads the row's remaining fields from the disk. The list cannot be sorted by those fields. */
  read?: (() => Promise<Table> | undefined) | undefined
}

export function itemResponse(call: ApiRequest, row: Table): HttpResponse {
  return json(withColumns(row, columnsOf(call)))
}

/** Responds with a list whose rows are few, or cheap to compute. */
export function list(call: ApiRequest, rows: Iterable<Table>): Promise<HttpResponse> {
  return pagedResponse(call, mapLazily(rows, entryOf))
}

/** Responds with the rows of all broker groups, or only of this group if the path names a virtual host. */
export function listOfGroups(call: ApiRequest, rows: Iterable<Table>): Promise<HttpResponse> {
  return mergedListResponse(call, mapLazily(rows, entryOf))
}

/** Lists the items in the path's virtual host, or in all virtual hosts that the user may see. */
export function listInVhosts<Item extends { readonly name: string } | Binding>(
  call: ApiRequest,
  itemsOf: (host: VirtualHost) => Iterable<Item>,
  rowOf: (host: VirtualHost, item: Item) => Table,
  read?: (host: VirtualHost, item: Item) => Promise<Table> | undefined,
): Promise<HttpResponse> {
  function* entries(): Iterable<Entry> {
    for (const host of call.vhosts)
      for (const item of itemsOf(host))
        yield {
          vhost: host.name,
          name: nameOf(item),
          row: () => rowOf(host, item),
          read: read && (() => read(host, item)),
        }
  }
  return mergedListResponse(call, entries())
}

async function mergedListResponse(call: ApiRequest, own: Iterable<Entry>): Promise<HttpResponse> {
  const parts = await queryOtherGroups<Table[]>(call)
  function* entries(): Iterable<Entry> {
    yield* own
    for (const rows of parts) yield* mapLazily(rows, entryOf)
  }
  return pagedResponse(call, entries())
}

function entryOf(row: Table): Entry {
  const name =
    'source' in row
      ? [row.source, row.routing_key, row.destination_type, row.destination].join('\0')
      : row.name
  return { vhost: String(row.vhost ?? ''), name: String(name ?? ''), row: () => row }
}

function nameOf(item: { readonly name: string } | Binding): string {
  return 'name' in item ? item.name : [item.source, item.key, item.kind, item.destination].join('\0')
}

async function pagedResponse(call: ApiRequest, entries: Iterable<Entry>): Promise<HttpResponse> {
  const { clock } = call.broker.host
  const columns = columnsOf(call)
  const rowsOf = async (items: Entry[]): Promise<Iterable<Table>> => {
    const [slices, more] = [new WorkSlices(clock, 16_384), new Map<Entry, Table>()]
    for (const entry of items) {
      const reading = entry.read?.()
      if (reading) more.set(entry, await reading)
      if (slices.isDue()) await slices.pause()
    }
    return mapLazily(items, (entry) => withColumns({ ...entry.row(), ...more.get(entry) }, columns))
  }
  const order = { keyOf: sortKeyOf(call), isReversed: call.flag('sort_reverse') }
  if (!call.query.has('page'))
    return streamedJson(
      await rowsOf(
        (await pageOf(clock, entries, { ...order, skip: 0, countMax: Number.POSITIVE_INFINITY })).items,
      ),
    )
  const page = integerOf(call.query.get('page') ?? '', { min: 1, max: 2 ** 31 })
  const size = integerOf(call.query.get('page_size') ?? '100', { min: 1, max: PAGE_SIZE_MAX })
  if (!page || !size)
    throw new ApiError(
      400,
      'invalid_pagination_parameters',
      `page must be at least 1, and page_size from 1 to ${PAGE_SIZE_MAX}`,
    )
  const skip = (page - 1) * size
  const { items, matchCount, totalCount } = await pageOf(clock, entries, {
    ...order,
    matches: filterOf(call),
    skip,
    countMax: size,
  })
  if (skip > matchCount)
    throw new ApiError(
      400,
      'page_out_of_range',
      `Page out of range, page: ${page} page size: ${size}, len: ${matchCount}`,
    )
  return streamedJson({
    filtered_count: matchCount,
    item_count: items.length,
    items: await rowsOf(items),
    page,
    page_count: Math.ceil(matchCount / size),
    page_size: size,
    total_count: totalCount,
  })
}

function filterOf(call: ApiRequest): (entry: Entry) => boolean {
  const text = call.query.get('name') ?? ''
  if (!call.flag('use_regex')) return ({ name }) => name.toLowerCase().includes(text.toLowerCase())
  const pattern = new NamePattern(text.replace(/^(\(\?i\))?/, '(?i)'))
  return ({ name }) => {
    const isMatch = pattern.search(name)
    if (isMatch === undefined) throw new MqError('invalidParameter', 'the pattern is too slow; simplify it')
    return isMatch
  }
}

function sortKeyOf({ query }: ApiRequest): PageQuery<Entry>['keyOf'] {
  const sort = query.get('sort')
  if (!sort) return ({ name, vhost }) => `${vhost}\0${name}`
  if (sort === 'name') return ({ name }) => name
  const path = sort.split('.')
  return ({ row }) => {
    const value = path.reduce<Value | undefined>(
      (each, name) => (isTable(each) ? fieldOf(each, name) : undefined),
      row(),
    )
    return typeof value === 'number' || typeof value === 'string' ? value : JSON.stringify(value ?? '')
  }
}

/** Parses `columns` into field paths, such as `a.b`. An empty path selects all fields. */
function columnsOf({ query }: ApiRequest): string[][] {
  const text = query.get('columns')
  return text ? text.split(',', 100).map((column) => column.split('.')) : [[]]
}

function withColumns(row: Table, paths: readonly string[][]): Table {
  if (paths.some(({ length }) => length === 0)) return row
  const fields = Object.entries(row).flatMap(([name, value]) => {
    const below = paths.filter(([first]) => first === name).map((path) => path.slice(1))
    return below.length === 0 ? [] : [[name, isTable(value) ? withColumns(value, below) : value]]
  })
  return Object.fromEntries(fields)
}
