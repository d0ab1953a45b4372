import { MqError } from '../../base/errors.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { GROUP_PAGES, PAGE_ENTRIES, type TablePages, TOPIC_PAGES } from '../../protocol/frame/table-pages.ts'
import type { FastJson, FastJsonObject } from '../../protocol/json/fastjson.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { LazyTable } from '../../protocol/json/lazy-json.ts'
import { encodeDataVersion, readDataVersion } from '../../protocol/model/data-version.ts'

/** How often pages are requested again because the table has changed between them. */
const ATTEMPTS_MAX = 5

/** A table that a RocketMQ master returns in pages. */
export interface PagedTable extends TablePages {
  readonly fileName: string
  /** Tables in the body. The first has one entry per name. */
  readonly fields: readonly [string, ...string[]]
}

interface Page {
  readonly tables: readonly ReadonlyMap<string, FastJson>[]
  /** Entries in the first of them. */
  readonly count: number
  /** Entries on all pages. */
  readonly total: number
  readonly dataVersion: FastJson
  /** `dataVersion` as text. */
  readonly version: string
}

export const TOPICS: PagedTable = {
  ...TOPIC_PAGES,
  fileName: 'topics.json',
  fields: ['topicConfigTable', 'topicQueueMappingDetailMap'],
}

export const GROUPS: PagedTable = {
  ...GROUP_PAGES,
  fileName: 'subscriptionGroup.json',
  fields: ['subscriptionGroupTable', 'forbiddenTable'],
}

/** Sends a request to the master. */
export type Request = (code: number, extFields?: Readonly<Record<string, string>>) => Promise<RemotingCommand>

/** A whole table, in the format of its file. */
interface WholeTable {
  readonly content: FastJsonObject
  readonly version: string
}

/**
 * Requests a table, all pages of it with the same version.
 * @param known version that this slave has
 * @returns undefined if the master has the same
 * @throws MqError busy when the table changes all the time; the error of the request
 */
export async function readTable(
  table: PagedTable,
  known: string | undefined,
  request: Request,
): Promise<WholeTable | undefined> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const whole = await readPages(table, known, request)
    if (whole === 'same') return undefined
    if (whole !== 'changed') return whole
  }
  throw new MqError('busy', `${table.fileName} of the master changes while it is copied`)
}

/** @returns 'changed' if the table has changed between two pages */
async function readPages(
  table: PagedTable,
  known: string | undefined,
  request: Request,
): Promise<WholeTable | 'changed' | 'same'> {
  // the first entry is enough to get the version
  const countMax = known === undefined ? PAGE_ENTRIES : 1
  let page = await readPage(table, { seq: 0, countMax, version: '' }, request)
  const { dataVersion, version } = page
  if (version === known) return 'same'
  const merged = page.tables.map((entries) => new Map(entries))
  let seq = page.count
  // a RocketMQ slave stops one entry too early here, and deletes the last topic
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
  request: Request,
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
