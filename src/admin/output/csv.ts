import { JsonOnly, type Row, shownNames } from '../verb.ts'

/** A CSV file begins with this mark, or Excel would read its UTF-8 in the machine's legacy code page. */
const BYTE_ORDER_MARK = '\ufeff'

/** Matches text that a spreadsheet would run as a formula, or that already begins with the escape character `'`. */
const FORMULA = /^(?:[\t\r\n']|[\s\p{Cc}\p{Cf}"]*[=+\-@＝＋－＠])/u

/**
 * Matches a formula after a semicolon, tab or line break, where some spreadsheets begin a cell despite CSV quotes. A
 * leading `+`, `-` or `@` is dangerous only with a following `(`, `|` or `!`.
 */
const INNER_FORMULA = /([;\t\r\n])(?=[ "]*(?:[=＝]|[+\-@＋－＠][^;\t\r\n(|!]*[(|!]))/g

const MONTH_PATTERN = '(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}'
const NUMBER_PART = `(?:[\\s\\p{Nd}\\p{Sc}.,:/()%+\\-年月日]|${MONTH_PATTERN}|[ap]m|(?<=[\\d.])[et])`

/** Matches text that a spreadsheet converts to a number, date, time, boolean or error: `007`, `1E5`, `1/2`, `SEPT2`. */
const AUTO_CONVERTED_TEXT = new RegExp(`^(?:(?=.*\\p{Nd})${NUMBER_PART}+|true|false|#[a-z/0]+[!?]?)$`, 'iu')

/** Spreadsheets never convert a text longer than this to a number or date, so it needs no escaping. */
const VALUE_LENGTH_MAX = 400

/** Matches IP addresses that need no escaping. Excludes those like `192.168.100.200`, which look like a number. */
const ADDRESS = /^(?!\d+(?:\.\d{3}){3}$)\d+(?:\.\d+){3}(?::\d+)?$/

/**
 * Writes rows as CSV (RFC 4180) for spreadsheets. A text that they would run or convert gets a `'`
 * in front. Numbers stay numbers, and times have their zone.
 */
export class CsvWriter {
  #columns: readonly string[] | undefined
  #hasWrittenHeader = false

  /** @param columns default: the visible columns of the first row */
  constructor(columns?: readonly string[]) {
    this.#columns = columns
  }

  /** Formats a row as a CSV line, with its line end. The first row is preceded by the header. */
  line(row: Row): string {
    this.#columns ??= shownNames(row)
    return `${this.#begin()}${this.#columns.map((name) => cellOf(row, name)).join(',')}\r\n`
  }

  /** What is left to write after the last row: the header, if there was no row. */
  end(): string {
    return this.#begin()
  }

  #begin(): string {
    if (this.#hasWrittenHeader || !this.#columns) return ''
    this.#hasWrittenHeader = true
    return `${BYTE_ORDER_MARK}${this.#columns.map(textCell).join(',')}\r\n`
  }
}

function cellOf(row: Row, name: string): string {
  const time = row[`${name}Iso`]
  if (time instanceof JsonOnly) return String(time.toJSON() ?? '')
  const cell = row[name]
  const value = cell instanceof JsonOnly ? cell.toJSON() : cell
  if (value === undefined || value === null) return ''
  if (typeof value === 'number' || typeof value === 'boolean') return String(value)
  return textCell(typeof value === 'string' ? value : JSON.stringify(value))
}

function textCell(given: string): string {
  // Replace NUL, because spreadsheets drop it or end the cell there.
  const text = given.replaceAll('\0', '\ufffd').replace(INNER_FORMULA, "$1'")
  const isValue =
    text.length <= VALUE_LENGTH_MAX && AUTO_CONVERTED_TEXT.test(text.trim()) && !ADDRESS.test(text)
  const kept = isValue || FORMULA.test(given) ? `'${text}` : text
  return /[",;\s]/.test(kept) ? `"${kept.replaceAll('"', '""')}"` : kept
}
