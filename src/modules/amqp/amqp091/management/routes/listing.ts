// The query parameters of all lists: page, page_size, name, use_regex, sort, sort_reverse and columns.

import { MqError } from '../../../../../base/errors.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import { NamePattern } from '../../../../../base/name-pattern.ts'
import { WorkSlices } from '../../../../../base/work-slices.ts'
import { integerOf } from '../../../../../base/written/values.ts'
import { mapped } from '../../../../../protocol/json/lazy-json.ts'
import { type PageQuery, pageOf } from '../../../model/listing.ts'
import type { Binding } from '../../../model/types/definitions.ts'
import { fieldOf, isTable, type Table, type Value } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import type { Call } from './call.ts'
import { otherParts } from './other-groups.ts'
import { ApiError, json, longJson } from './responses.ts'

const PAGE_SIZE_MAX = 500

/** An item of a list. Its fields are computed only if it is on the page, or the list is sorted by one. */
interface Entry {
  readonly vhost: string
  readonly name: string
  row(): Table
  /** Further fields that need the disk. A list cannot be sorted by them. */
  read?: (() => Promise<Table> | undefined) | undefined
}

export function one(call: Call, row: Table): HttpResponse {
  return json(withColumns(row, columnsOf(call)))
}

/** Lists rows that are few, or cheap. */
export function list(call: Call, rows: Iterable<Table>): Promise<HttpResponse> {
  return listed(call, mapped(rows, entryOf))
}

/** Adds the rows of the other groups, unless the path names a virtual host. */
export function listOfGroups(call: Call, rows: Iterable<Table>): Promise<HttpResponse> {
  return merged(call, mapped(rows, entryOf))
}

/** Lists the items of the virtual host of the path, or of all that the user sees. */
export function listInHosts<Item extends { readonly name: string } | Binding>(
  call: Call,
  itemsOf: (host: VirtualHost) => Iterable<Item>,
  rowOf: (host: VirtualHost, item: Item) => Table,
  read?: (host: VirtualHost, item: Item) => Promise<Table> | undefined,
): Promise<HttpResponse> {
  function* entries(): Iterable<Entry> {
    for (const host of call.hosts)
      for (const item of itemsOf(host))
        yield {
          vhost: host.name,
          name: nameOf(item),
          row: () => rowOf(host, item),
          read: read && (() => read(host, item)),
        }
  }
  return merged(call, entries())
}

async function merged(call: Call, own: Iterable<Entry>): Promise<HttpResponse> {
  const parts = await otherParts<Table[]>(call)
  function* entries(): Iterable<Entry> {
    yield* own
    for (const rows of parts) yield* mapped(rows, entryOf)
  }
  return listed(call, entries())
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

async function listed(call: Call, entries: Iterable<Entry>): Promise<HttpResponse> {
  const { clock } = call.broker.host
  const columns = columnsOf(call)
  const rowsOf = async (items: Entry[]): Promise<Iterable<Table>> => {
    const [slices, more] = [new WorkSlices(clock, 16_384), new Map<Entry, Table>()]
    for (const entry of items) {
      const reading = entry.read?.()
      if (reading) more.set(entry, await reading)
      if (slices.isDue()) await slices.pause()
    }
    return mapped(items, (entry) => withColumns({ ...entry.row(), ...more.get(entry) }, columns))
  }
  const order = { keyOf: sortKeyOf(call), isReversed: call.flag('sort_reverse') }
  if (!call.query.has('page'))
    return longJson(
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
  return longJson({
    filtered_count: matchCount,
    item_count: items.length,
    items: await rowsOf(items),
    page,
    page_count: Math.ceil(matchCount / size),
    page_size: size,
    total_count: totalCount,
  })
}

function filterOf(call: Call): (entry: Entry) => boolean {
  const text = call.query.get('name') ?? ''
  if (!call.flag('use_regex')) return ({ name }) => name.toLowerCase().includes(text.toLowerCase())
  const pattern = new NamePattern(text.replace(/^(\(\?i\))?/, '(?i)'))
  return ({ name }) => {
    const isMatch = pattern.search(name)
    if (isMatch === undefined) throw new MqError('invalidParameter', 'the pattern is too slow; simplify it')
    return isMatch
  }
}

function sortKeyOf({ query }: Call): PageQuery<Entry>['keyOf'] {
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

/** Each is a path of names. An empty path selects all fields. */
function columnsOf({ query }: Call): string[][] {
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
