import type { Row } from '../admin/verb.ts'

/** A row as plain JSON. */
export type Fields = Record<string, unknown>

/** Which part of a long text a tool result shows. */
export interface TextLimits {
  readonly charactersMax: number
  /** The index of the first character of a message body to show. */
  readonly bodyFrom: number
}

/** Lists and objects in a cell are cut after this number of entries. */
const ENTRIES_MAX = 50

/** Maps the row fields with untrusted, client-written text to their names in a result's `userData`. */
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

/** Cells that tool results omit, because they duplicate other cells. */
const REPEATED_CELLS = ['keyList', 'properties', 'cursor']

/** The message fields that appear only when a single message is shown, not in lists. */
const DETAIL_CELLS = [
  'offsetId',
  'storeHost',
  'sizeBytes',
  'sysFlag',
  'flag',
  'reconsumeTimes',
  'nextBodyFrom',
]

/** The message properties that are omitted, because the row has them as separate cells. */
const REPEATED_PROPERTIES = ['TAGS', 'KEYS', 'UNIQ_KEY']

/** Converts a row to JSON as `--json` does, but with only one cell per timestamp: ISO 8601 with a zone. */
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

/** Prepares a row for a language model: truncates long values, and moves producer-written text into `userData`. */
export function shownRow(fields: Fields, limits: TextLimits): Fields {
  const isMessage = 'keys' in fields || 'body' in fields
  if (!isMessage) return cutFields(fields, limits.charactersMax)
  const { body, bodyBase64, isBodyCut, display, ...others } = fields
  const { row, userData } = separateUserData(others)
  const { charactersMax, bodyFrom } = limits
  const whole = bodyBase64 ?? body
  const part = typeof whole === 'string' ? sliceText(whole, bodyFrom, charactersMax) : undefined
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

/** Prepares a message's `display` field. It has the producer's key and value, so all of it counts as user data. */
function displayOf(display: Fields, limits: TextLimits): Fields {
  const { userData, ...row } = shownRow(
    { body: undefined, ...display, bodyBase64: display.bodyBase64 ?? undefined },
    limits,
  )
  return { ...row, ...(userData as Fields) }
}

/** Removes the fields that only a single message shows (`DETAIL_CELLS`) from a row of a list. */
export function listedRow(row: Fields): Fields {
  if (!('userData' in row)) return row
  return Object.fromEntries(Object.entries(row).filter(([name]) => !DETAIL_CELLS.includes(name)))
}

function separateUserData(fields: Fields): { row: Fields; userData: Fields } {
  const row: Fields = {}
  const userData: Fields = {}
  for (const [name, value] of Object.entries(fields)) {
    const userName = USER_CELLS[name]
    if (userName !== undefined)
      userData[userName] = name === 'propertyMap' ? withoutDuplicateProperties(value) : value
    else if (!REPEATED_CELLS.includes(name)) row[name] = value
  }
  return { row, userData }
}

function withoutDuplicateProperties(properties: unknown): Fields {
  const entries = Object.entries(properties as Fields)
  return Object.fromEntries(entries.filter(([name]) => !REPEATED_PROPERTIES.includes(name)))
}

/** Returns up to `charactersMax` characters of a text. If more remain, `next` is the index at which they begin. */
function sliceText(whole: string, from: number, charactersMax: number): { text: string; next?: number } {
  if (whole.length <= from + charactersMax) return { text: whole.slice(from) }
  // Do not end in the middle of a surrogate pair, which would be invalid text.
  const text = whole.slice(from, from + charactersMax).replace(/[\ud800-\udbff]$/, '')
  return { text, next: from + text.length }
}

export function cutText(whole: string, charactersMax: number): string {
  const { text, next } = sliceText(whole, 0, charactersMax)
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
