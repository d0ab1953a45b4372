import { MqError } from '../../../base/errors.ts'
import { pushAll } from '../../../base/lists.ts'
import { CsvReader, type CsvRow } from '../../../base/written/csv.ts'
import { type Line, LineError } from '../../../base/written/lines.ts'
import { jsonMembers, jsonText } from '../../formats/json-members.ts'
import {
  type Field,
  type FileMessage,
  fieldOf,
  fileMessageOf,
  propertyPairs,
  unknownField,
} from '../../formats/message-fields.ts'
import { EXPORT_KEY, exportedMessage } from './exported-message.ts'

/** Formats of files with messages. */
export const messageFormats = ['lines', 'ndjson', 'csv'] as const
export type MessageFormat = (typeof messageFormats)[number]

const FORMAT_LINES_HINT = 'To send each line as it is, add --format lines'

/** Matches the name of a CSV column that holds one message property. */
const PROPERTY = /^propert(?:y|ies)\.(.+)$/i

/** A message found in a file, not yet parsed. */
interface MessageEntry {
  /** The number of the message's first line. */
  readonly line: number
  /** @throws MqError invalidParameter */
  readonly read: (nowMs: number) => FileMessage
}

/** Finds the messages in the lines of a file. Its methods throw LineError. */
export interface MessageReader {
  /** Takes the next line. Returns the message that ends with this line, if any. */
  add(line: Line): MessageEntry | undefined
  /** First line of a message that is not complete yet. */
  readonly openLine?: number | undefined
  end?(): void
}

/** The format that the name of a file suggests. */
export function formatOfPath(path: string): MessageFormat {
  if (/\.(csv|tsv)$/i.test(path)) return 'csv'
  return /\.(ndjson|jsonl|json)$/i.test(path) ? 'ndjson' : 'lines'
}

/** @param isGuessed whether the user has not named the format */
export function messageReader(format: MessageFormat, isGuessed = false): MessageReader {
  if (format === 'csv') return new CsvMessages()
  const read = format === 'ndjson' ? jsonMessage : (body: string): FileMessage => ({ body })
  let mayBeTable = isGuessed && format === 'lines'
  return {
    add: ({ number, text }) => {
      if (text.trim() === '') return undefined
      if (mayBeTable && isHeader(text))
        throw new LineError(number, `this is the header of a table. Add --format csv. ${FORMAT_LINES_HINT}`)
      mayBeTable = false
      return { line: number, read: (nowMs) => read(text, nowMs) }
    },
  }
}

/** Whether a line is a CSV header: it names several known columns, including the body. */
function isHeader(text: string): boolean {
  const cells = text.split(/[,;\t|]/).map((cell) => cell.replaceAll('"', '').trim())
  const names = cells.filter((name) => name !== '')
  return names.length > 1 && hasBody(names) && names.every((name) => fieldOf(name) ?? PROPERTY.test(name))
}

function hasBody(names: readonly string[]): boolean {
  return names.some((name) => fieldOf(name)?.startsWith('body'))
}

function jsonMessage(json: string, nowMs: number): FileMessage {
  const texts = new Map<Field, string>()
  let properties: [string, string][] = []
  if (/^\s*(\[|\{\s*$)/.test(json))
    throw invalidParameterError(
      "each line must be one JSON object. Convert the file with jq -c '.[]', or jq -c .",
    )
  const members = jsonMembers(json, 'each line')
  if (members.some(([name]) => name === EXPORT_KEY)) return exportedMessage(new Map(members))
  for (const [name, value] of members) {
    const field = fieldOf(name)
    if (!field) throw invalidParameterError(`key ${unknownField(name, FORMAT_LINES_HINT)}`)
    if (texts.has(field)) throw invalidParameterError(`${field} is given twice`)
    texts.set(field, fieldText(field, value))
    if (field === 'properties' && value !== 'null') properties = jsonProperties(value)
  }
  return fileMessageOf(texts, properties, nowMs)
}

function fieldText(field: Field, value: string): string {
  if (field === 'body' || field === 'properties' || !/^[[{]/.test(value)) return jsonText(value)
  const keys: unknown = field === 'keys' ? JSON.parse(value) : undefined
  if (!Array.isArray(keys)) throw invalidParameterError(`${field} must be one value`)
  if (keys.every((key) => Number.isSafeInteger(key) || (typeof key === 'string' && !/\s/.test(key))))
    return keys.join(' ')
  throw invalidParameterError('keys must be strings without spaces')
}

function jsonProperties(json: string): [string, string][] {
  return jsonMembers(json, 'properties').map(([name, value]) => [name, jsonText(value)])
}

/** The message field or property that a CSV column holds. Undefined for a column without a name. */
type Column = Field | { readonly property: string } | undefined

class CsvMessages implements MessageReader {
  readonly #csv = new CsvReader(
    hasBody,
    `the first row must name the columns, one of them body. ${FORMAT_LINES_HINT}`,
  )
  #columns: readonly Column[] | undefined

  get openLine(): number | undefined {
    return this.#csv.openLine
  }

  add(line: Line): MessageEntry | undefined {
    const row = this.#csv.add(line)
    const { header } = this.#csv
    this.#columns ??= header && columnsOf(header)
    const columns = this.#columns ?? []
    return row && { line: row.line, read: (nowMs) => csvMessage(row.cells, columns, nowMs) }
  }

  end(): void {
    this.#csv.end()
  }
}

function columnsOf({ cells, line }: CsvRow): Column[] {
  const seen = new Set<string>()
  return cells.map((name): Column => {
    if (name === '') return undefined
    const [, property] = PROPERTY.exec(name) ?? []
    const field = fieldOf(name)
    if (property === undefined && !field)
      throw new LineError(
        line,
        `column ${unknownField(name, 'The column of a property is named property.NAME')}`,
      )
    const key = property === undefined ? String(field) : `property.${property}`
    if (seen.has(key)) throw new LineError(line, `column ${key} is given twice`)
    seen.add(key)
    return property === undefined ? field : { property }
  })
}

function csvMessage(cells: readonly string[], columns: readonly Column[], nowMs: number): FileMessage {
  const texts = new Map<Field, string>()
  const properties: [string, string][] = []
  // A single cell suggests a footer, a truncated line, or a different separator than in the header.
  if (cells.length === 1 && columns.length > 1)
    throw invalidParameterError(
      `the row has one cell, but the header has ${columns.length}. Add its separators, or remove it`,
    )
  for (const [at, cell] of cells.entries()) {
    const column = columns[at]
    if (cell.trim() === '') continue
    if (column === undefined)
      throw invalidParameterError(
        `cell ${at + 1} has no column name. Put a text that contains the separator in quotes`,
      )
    if (typeof column === 'object') properties.push([column.property, cell.trim()])
    else if (column === 'properties') pushAll(properties, cellProperties(cell.trim()))
    else texts.set(column, column === 'keys' ? cell.replace(/[,;](\s+|$)/g, ' ') : cell)
  }
  return fileMessageOf(texts, properties, nowMs)
}

function cellProperties(cell: string): [string, string][] {
  return cell.startsWith('{') ? jsonProperties(cell) : propertyPairs('properties', cell)
}

function invalidParameterError(problem: string): MqError {
  return new MqError('invalidParameter', problem)
}
