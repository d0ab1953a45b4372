import type { Row } from '../admin/verb.ts'

/** A row as plain JSON. */
export type Fields = Record<string, unknown>

/** The part of a text to show. */
export interface TextLimits {
  readonly charactersMax: number
  /** First character of a body. */
  readonly bodyFrom: number
}

/** Lists and objects in a cell are cut after this number of entries. */
const ENTRIES_MAX = 50

/** Cells that the sender or a consumer of a message has filled, with their names in `userData`. */
const USER_CELLS: Readonly<Record<string, string>> = {
  tag: 'tag',
  keys: 'keys',
  routingKey: 'routingKey',
  topicName: 'topicName',
  propertyMap: 'properties',
  keyBase64: 'keyBase64',
  headerList: 'headers',
  reason: 'reason',
}

/** Cells that repeat others. */
const REPEATED_CELLS = ['keyList', 'properties', 'cursor']

/** Cells of a message that a list leaves out. */
const DETAIL_CELLS = [
  'offsetId',
  'storeHost',
  'sizeBytes',
  'sysFlag',
  'flag',
  'reconsumeTimes',
  'nextBodyFrom',
]

/** Properties that the row has as cells. */
const REPEATED_PROPERTIES = ['TAGS', 'KEYS', 'UNIQ_KEY']

/** A row as `--json` prints it, but with one cell for each time: ISO 8601, with its zone. */
export function fieldsOf(row: Row): Fields {
  const fields: Fields = JSON.parse(JSON.stringify(row))
  for (const cell of Object.keys(fields).filter((name) => name.endsWith('Iso'))) {
    const name = cell.slice(0, -'Iso'.length)
    fields[name] = fields[cell]
    delete fields[cell]
    delete fields[`${name}Ms`]
  }
  return fields
}

/** A row for a model: long values are cut, and what the sender of a message has written is set apart. */
export function shownRow(fields: Fields, limits: TextLimits): Fields {
  const isMessage = 'keys' in fields || 'body' in fields
  if (!isMessage) return cutFields(fields, limits.charactersMax)
  const { body, bodyBase64, isBodyCut, display, ...others } = fields
  const { row, userData } = setApart(others)
  const { charactersMax, bodyFrom } = limits
  const whole = bodyBase64 ?? body
  const part = typeof whole === 'string' ? partOf(whole, bodyFrom, charactersMax) : undefined
  return {
    ...cutFields(row, charactersMax),
    ...((isBodyCut === true || part?.next !== undefined) && { isBodyCut: true, nextBodyFrom: part?.next }),
    userData: {
      ...cutFields(userData, charactersMax),
      ...(part && { [bodyBase64 === undefined ? 'body' : 'bodyBase64']: part.text }),
      ...(display !== undefined && { display: displayOf(display as Fields, limits) }),
    },
  }
}

/** The field `display` of a message. It has the sender's key and value, so all of it is set apart. */
function displayOf(display: Fields, limits: TextLimits): Fields {
  const { userData, ...row } = shownRow(
    { body: undefined, ...display, bodyBase64: display.bodyBase64 ?? undefined },
    limits,
  )
  return { ...row, ...(userData as Fields) }
}

/** A result of `shownRow` as part of a list. */
export function listedRow(row: Fields): Fields {
  if (!('userData' in row)) return row
  return Object.fromEntries(Object.entries(row).filter(([name]) => !DETAIL_CELLS.includes(name)))
}

function setApart(fields: Fields): { row: Fields; userData: Fields } {
  const row: Fields = {}
  const userData: Fields = {}
  for (const [name, value] of Object.entries(fields)) {
    const userName = USER_CELLS[name]
    if (userName !== undefined) userData[userName] = name === 'propertyMap' ? withoutRepeats(value) : value
    else if (!REPEATED_CELLS.includes(name)) row[name] = value
  }
  return { row, userData }
}

function withoutRepeats(properties: unknown): Fields {
  const entries = Object.entries(properties as Fields)
  return Object.fromEntries(entries.filter(([name]) => !REPEATED_PROPERTIES.includes(name)))
}

/** `next` is where the rest begins, if there is one. */
function partOf(whole: string, from: number, charactersMax: number): { text: string; next?: number } {
  if (whole.length <= from + charactersMax) return { text: whole.slice(from) }
  // half of a surrogate pair is not valid text
  const text = whole.slice(from, from + charactersMax).replace(/[\ud800-\udbff]$/, '')
  return { text, next: from + text.length }
}

export function cutText(whole: string, charactersMax: number): string {
  const { text, next } = partOf(whole, 0, charactersMax)
  return next === undefined ? text : `${text}[... ${whole.length - next} more characters]`
}

function cutFields(fields: Fields, charactersMax: number, entriesMax = Number.POSITIVE_INFINITY): Fields {
  const entries = Object.entries(fields)
  const shown = entries
    .slice(0, entriesMax)
    .map(([name, value]) => [cutText(name, charactersMax), cutValue(value, charactersMax)])
  const rest = entries.length - shown.length
  return Object.fromEntries(rest > 0 ? [...shown, ['[...]', `${rest} more`]] : shown)
}

function cutValue(value: unknown, charactersMax: number): unknown {
  if (typeof value === 'string') return cutText(value, charactersMax)
  if (typeof value !== 'object' || value === null) return value
  if (!Array.isArray(value)) return cutFields(value as Fields, charactersMax, ENTRIES_MAX)
  const shown = value.slice(0, ENTRIES_MAX).map((each) => cutValue(each, charactersMax))
  return value.length > ENTRIES_MAX ? [...shown, `[... ${value.length - ENTRIES_MAX} more]`] : shown
}
