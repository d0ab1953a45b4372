import { type Line, LineError } from './lines.ts'
import { USER_FILE_BYTES_MAX } from './text.ts'

const SEPARATORS = [',', ';', '\t', '|']

/** Separator for a table with one column. No line contains it, so cells need no quotes. */
const NO_SEPARATOR = '\n'

/** Maximum number of lines above the header, such as a title. */
const TITLE_LINES_MAX = 10

/** A row below the header. */
export interface CsvRow {
  /** Number of the line on which the row begins. */
  readonly line: number
  readonly cells: readonly string[]
}

/** A row whose last cell has an open quote. */
interface OpenRow {
  readonly line: number
  readonly cells: string[]
  quoted: string
}

/**
 * Reads CSV with a header line by line, as spreadsheets save it: with commas, semicolons or tabs, a
 * line `sep=`, a title, empty rows, and quotes around cells with separators and line ends.
 */
export class CsvReader {
  readonly #isHeader: (names: readonly string[]) => boolean
  readonly #missingHeader: string
  #separators: readonly string[] = SEPARATORS
  #separator = NO_SEPARATOR
  #header: CsvRow | undefined
  /** Whether the header has spaces around its names. If so, spaces around all cells are ignored. */
  #isPadded = false
  #openRow: OpenRow | undefined
  #titleLine: number | undefined

  /** @param missingHeader message for a file without a header */
  constructor(isHeader: (names: readonly string[]) => boolean, missingHeader: string) {
    this.#isHeader = isHeader
    this.#missingHeader = missingHeader
  }

  /** Names of the columns. Undefined until their line was added. */
  get header(): CsvRow | undefined {
    return this.#header
  }

  /** First line of a row that is not complete yet. */
  get openLine(): number | undefined {
    return this.#openRow?.line
  }

  /**
   * @returns the row that the line completes, unless it is empty or a header
   * @throws LineError
   */
  add(line: Line): CsvRow | undefined {
    const names = this.#header?.cells
    if (!names) {
      this.#findHeader(line)
      return undefined
    }
    const row = this.#split(line)
    if (!row || row.cells.every((cell) => cell.trim() === '')) return undefined
    // Skip a repeated header, which concatenated files contain.
    const isRepeated = names.length > 1 && names.every((name, at) => name === (row.cells[at] ?? '').trim())
    return isRepeated ? undefined : row
  }

  /** @throws LineError if the file is not complete */
  end(): void {
    if (this.#openRow) throw new LineError(this.#openRow.line, 'a quote is not closed')
    if (!this.#header && this.#titleLine !== undefined)
      throw new LineError(this.#titleLine, this.#missingHeader)
  }

  #findHeader({ number, text }: Line): void {
    const [, given] = /^"?sep=(.)/i.exec(text) ?? []
    if (given !== undefined) this.#separators = [given]
    if (given !== undefined || /^[\s,;|"]*$/.test(text)) return
    for (const separator of this.#separators) {
      const cells = text.split(separator)
      const names = cells.map((cell) =>
        cell
          .trim()
          .replace(/^"(.*)"$/, '$1')
          .trim(),
      )
      if (!this.#isHeader(names)) continue
      this.#header = { line: number, cells: names }
      this.#separator = names.length > 1 ? separator : NO_SEPARATOR
      this.#isPadded = cells.some((cell) => cell !== cell.trim())
      return
    }
    this.#titleLine ??= number
    if (number - this.#titleLine >= TITLE_LINES_MAX) throw new LineError(this.#titleLine, this.#missingHeader)
  }

  #split({ number, text }: Line): CsvRow | undefined {
    const row = this.#openRow ?? { line: number, cells: [], quoted: '' }
    for (let at = 0; at <= text.length; at++) {
      const quoteAt = this.#openRow ? at - 1 : afterSpaces(text, at)
      at =
        this.#openRow || text[quoteAt] === '"'
          ? this.#readQuoted(row, text, quoteAt + 1)
          : this.#readPlain(row, text, at)
    }
    return this.#openRow ? undefined : row
  }

  /** @returns where the cell ends */
  #readPlain({ cells }: OpenRow, text: string, from: number): number {
    const found = text.indexOf(this.#separator, from)
    const end = found < 0 ? text.length : found
    const cell = text.slice(from, end)
    cells.push(this.#isPadded ? cell.trim() : cell)
    return end
  }

  /** @returns where the cell ends, or the end of the line if the cell continues */
  #readQuoted(row: OpenRow, text: string, from: number): number {
    let close = text.indexOf('"', from)
    while (close >= 0 && text[close + 1] === '"') close = text.indexOf('"', close + 2)
    row.quoted += close < 0 ? `${text.slice(from)}\n` : text.slice(from, close)
    if (row.quoted.length > USER_FILE_BYTES_MAX) throw new LineError(row.line, 'a quote is not closed')
    this.#openRow = close < 0 ? row : undefined
    if (close < 0) return text.length
    row.cells.push(row.quoted.replaceAll('""', '"'))
    row.quoted = ''
    const end = afterSpaces(text, close + 1)
    if (end === text.length || text[end] === this.#separator) return end
    throw new LineError(row.line, 'text follows a closing quote. Inside quotes, write a quote twice: ""')
  }
}

function afterSpaces(text: string, from: number): number {
  let at = from
  while (text[at] === ' ') at++
  return at
}
