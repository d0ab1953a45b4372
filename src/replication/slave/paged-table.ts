import { MqError } from '../../base/errors.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { GROUP_PAGES, PAGE_ENTRIES, type TablePages, TOPIC_PAGES } from '../../protocol/frame/table-pages.ts'
import type { FastJson, FastJsonObject } from '../../protocol/json/fastjson.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { LazyTable } from '../../protocol/json/lazy-json.ts'
import { encodeDataVersion, readDataVersion } from '../../protocol/model/data-version.ts'

/** Maximum attempts to read a table that changes between its pages. */
const ATTEMPTS_MAX = 5

/** A table that a RocketMQ master returns in pages. */
export interface PagedTable extends TablePages {
  readonly fileName: string
  /** The names of the maps in the response body. The first map has one entry per topic or group. */
  readonly fields: readonly [string, ...string[]]
}

interface Page {
  readonly tables: readonly ReadonlyMap<string, FastJson>[]
  /** The number of entries in the page's first map. */
  readonly count: number
  /** The number of entries on all pages together. */
  readonly total: number
  readonly dataVersion: FastJson
  /** The table's `dataVersion`, as text. */
  readonly version: string
}

export const TOPIC_TABLE: PagedTable = {
  ...TOPIC_PAGES,
  fileName: 'topics.json',
  fields: ['topicConfigTable', 'topicQueueMappingDetailMap'],
}

export const GROUP_TABLE: PagedTable = {
  ...GROUP_PAGES,
  fileName: 'subscriptionGroup.json',
  fields: ['subscriptionGroupTable', 'forbiddenTable'],
}

/** Sends a request to the master. */
export type MasterRequester = (
  code: number,
  extFields?: Readonly<Record<string, string>>,
) => Promise<RemotingCommand>

/** A whole table, in the format of its file. */
interface WholeTable {
  readonly content: FastJsonObject
  readonly version: string
}

/**
 * Requests all pages of a table, and retries until they have the same version.
 * @param known the version that this slave has
 * @returns undefined if the master has the same version
 * @throws MqError busy if the table keeps changing; the error of the request
 */
export async function readTable(
  table: PagedTable,
  known: string | undefined,
  request: MasterRequester,
): Promise<WholeTable | undefined> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const whole = await readPages(table, known, request)
    if (whole === 'same') return undefined
    if (whole !== 'changed') return whole
  }
  throw new MqError('busy', `${table.fileName} of the master changes while it is copied`)
}

/** Reads all pages of a table. Returns 'changed' if the table has changed between two pages. */
async function readPages(
  table: PagedTable,
  known: string | undefined,
  request: MasterRequester,
): Promise<WholeTable | 'changed' | 'same'> {
  // If a version is known, request only one entry first, which is enough to compare the versions.
  const countMax = known === undefined ? PAGE_ENTRIES : 1
  let page = await readPage(table, { seq: 0, countMax, version: '' }, request)
  const { dataVersion, version } = page
  if (version === known) return 'same'
  const merged = page.tables.map((entries) => new Map(entries))
  let seq = page.count
  // Read up to `total`. RocketMQ's own slave stops one entry early here, and so deletes the last topic.
  while (seq < page.total) {
    page = await readPage(table, { seq, countMax: PAGE_ENTRIES, version }, request)
    if (page.version !== version || page.count === 0) return 'changed'
    for (const [index, entries] of page.tables.entries())
      for (const [key, value] of entries) merged[index]?.set(key, value)
    seq += page.count
  }
  const tables = Object.fromEntries(
    table.fields.map((name, index) => [name, new LazyTable(merged[index] ?? [])]),
  )
  return { content: { dataVersion, ...tables }, version }
}

async function readPage(
  table: PagedTable,
  { countMax, seq, version }: { readonly seq: number; readonly countMax: number; readonly version: string },
  request: MasterRequester,
): Promise<Page> {
  const { body, extFields } = await request(table.code, {
    [table.seq]: String(seq),
    [table.countMax]: String(countMax),
    dataVersion: version,
  })
  const fields = JsonFields.ofBody(body, table.fileName)
  const tables = table.fields.map((name) => fields.table(name, (value) => value))
  return {
    tables,
    count: tables[0]?.size ?? 0,
    total: Number(extFields[table.total] ?? 0),
    dataVersion: fields.raw('dataVersion'),
    version: encodeDataVersion(readDataVersion(fields.optionalObject('dataVersion'))).toString(),
  }
}
