import { highestOf } from '../../base/lists.ts'
import { terminalText } from '../../base/written/terminal-text.ts'
import { type Output, type Row, shownNames, type Value } from '../verb.ts'
import { bold, type Terminal } from './terminal.ts'

/** Spaces between columns. */
const GAP = 2

/** On a narrow terminal, texts are cut if they are longer than this or contain spaces. Names and ids are not cut. */
const UNCUT_LENGTH_MAX = 40
const TRUNCATED_WIDTH_MIN = 12

/** On a terminal, table cells other than sentences are truncated to this many characters. */
const CELL_LENGTH_MAX = 2000

/** When output is piped, a cell longer than this does not widen its column, as that would pad all other rows. */
const ALIGNED_LENGTH_MAX = 300

const TIME = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d/

/** Converts a table's rows to their human-readable form. */
function shownTable(output: Output & { kind: 'table' }): Output & { kind: 'table' } {
  const { shown } = output
  if (!shown) return output
  const headingOf = (column: string): string => shown[column]?.heading ?? column
  const rows = output.rows.map((row) =>
    Object.fromEntries(
      Object.entries(row).map(([column, value]) => [
        headingOf(column),
        value === undefined ? value : (shown[column]?.text?.(value) ?? value),
      ]),
    ),
  )
  return { ...output, rows, columns: output.columns.map(headingOf) }
}

/**
 * Formats rows as a table. On a narrow terminal long texts are cut. If that is not enough, empty and
 * spare columns are left out. If that is not enough either, each row becomes a list of its fields.
 */
export function tableText(output: Output & { kind: 'table' }, environment: Terminal): string {
  const all = shownTable(output)
  const shown =
    environment.isTerminal && !all.isProse ? { ...all, rows: all.rows.map(truncateLongCells) } : all
  const { rows, columns, spare = [] } = shown
  const whole = fittingText(shown, environment)
  if (whole !== undefined) return whole
  const filled = columns.filter((column) => rows.some((row) => cellText(row[column]) !== ''))
  const candidates = spare.filter((column) => filled.includes(column))
  for (let count = 0; count <= candidates.length; count++) {
    const left = candidates.slice(0, count)
    const text = fittingText(
      { ...shown, columns: filled.filter((each) => !left.includes(each)) },
      environment,
    )
    if (text === undefined) continue
    const note = `Not shown: ${left.join(', ')}. Use a wider terminal, or --json.`
    return count === 0 ? text : `${text}\n${proseText(note, environment)}`
  }
  return rows.map((row) => recordText(pickColumns(row, columns), environment)).join('\n\n')
}

function truncateLongCells(row: Row): Row {
  const short = (value: Value): Value =>
    typeof value === 'string' && value.length > CELL_LENGTH_MAX
      ? `${value.slice(0, CELL_LENGTH_MAX).replace(/\p{Cs}$/u, '')}…`
      : value
  return Object.fromEntries(Object.entries(row).map(([column, value]) => [column, short(value)]))
}

/** Formats a table to fit the terminal width. Undefined if the columns do not fit. */
function fittingText(
  { rows, columns, isProse = false }: Output & { kind: 'table' },
  environment: Terminal,
): string | undefined {
  const whole = rows.map((row) => columns.map((column) => cellText(row[column])))
  const isWide = environment.isTerminal && totalWidthOf(widthsOf(columns, whole)) > environment.width
  const cells = isWide ? whole.map((row) => row.map(withoutFraction)) : whole
  const isAligned = (text: string): boolean => environment.isTerminal || text.length <= ALIGNED_LENGTH_MAX
  const widths = widthsOf(
    columns,
    cells.map((row) => row.map((text) => (isAligned(text) ? text : ''))),
  )
  const fitting = isWide
    ? shrinkWidthsToFit(widths, {
        most: environment.width,
        isCuttable: (i) => cells.some((cell) => isTruncatable(cell[i] ?? '')),
      })
    : widths
  if (!fitting) return undefined
  const isRight = columns.map((column) => rows.some((row) => typeof row[column] === 'number'))
  const lineOf = (texts: readonly string[], isHead: boolean): string =>
    texts
      .map((text, i) => {
        if (!isAligned(text)) return text
        const shown = cutTo(text, fitting[i] ?? 0)
        const space = ' '.repeat((fitting[i] ?? 0) - displayWidth(shown))
        const styled = isHead ? bold(shown, environment) : shown
        return isRight[i] ? space + styled : styled + space
      })
      .join(' '.repeat(GAP))
      .trimEnd()
  const lines = cells.flatMap((row) => (isProse && isWide ? wrapped(row, fitting) : [row]))
  return [lineOf(columns.map(cellText), true), ...lines.map((line) => lineOf(line, false))].join('\n')
}

/** Breaks the cells of a row into lines that fit their columns. */
function wrapped(row: readonly string[], widths: readonly number[]): string[][] {
  const cells = row.map((cell, i) => proseLines(cell, widths[i] ?? 0))
  const height = highestOf(cells.map((lines) => lines.length))
  return Array.from({ length: height }, (_, line) => cells.map((lines) => lines[line] ?? ''))
}

/** Cuts a text that is wider than its column, and marks the cut. */
function cutTo(text: string, width: number): string {
  if (displayWidth(text) <= width) return text
  let [cut, cutWidth] = ['', 0]
  for (const character of text) {
    cutWidth += displayWidth(character)
    if (cutWidth >= width) break
    cut += character
  }
  return `${cut}…`
}

/** Formats a record, one line per field, without empty fields. Long values continue below their beginning. */
export function recordText(record: Row, environment: Terminal): string {
  const names = shownNames(record).filter((name) => record[name] !== undefined && record[name] !== '')
  const width = maxDisplayWidth(names.map(cellText))
  return names
    .map((name) => {
      const value = cellText(record[name])
      const lines = environment.isTerminal ? chunks(value, environment.width - width - GAP) : [value]
      return `${bold(cellText(name).padEnd(width), environment)}  ${lines.join(`\n${' '.repeat(width + GAP)}`)}`
    })
    .join('\n')
}

/** Wraps sentences between words, as a terminal would break them anywhere. The indent is kept. */
export function proseText(text: string, { isTerminal, width }: Terminal): string {
  const lines = text.split('\n').map(cellText)
  return (isTerminal ? lines.flatMap((line) => proseLines(line, width)) : lines).join('\n')
}

function proseLines(line: string, width: number): string[] {
  const indent = /^ */.exec(line)?.[0] ?? ''
  const lines: string[] = []
  let [last, lastWidth] = ['', 0]
  for (const word of line.slice(indent.length).split(' ')) {
    const wordWidth = displayWidth(word)
    if (last !== '' && indent.length + lastWidth + 1 + wordWidth > width) {
      lines.push(indent + last)
      last = ''
    }
    lastWidth = last === '' ? wordWidth : lastWidth + 1 + wordWidth
    last = last === '' ? word : `${last} ${word}`
  }
  return [...lines, indent + last]
}

function cellText(value: Value): string {
  return value === undefined ? '' : terminalText(String(value))
}

/** Number of terminal columns of a text. */
export function displayWidth(text: string): number {
  if (ASCII.test(text)) return text.length
  let width = 0
  for (const character of text)
    width += WIDE_CHARACTER.test(character) ? 2 : ZERO_WIDTH_CHARACTER.test(character) ? 0 : 1
  return width
}

const ASCII = /^[ -~]*$/
const WIDE_CHARACTER =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6]|\p{Emoji_Presentation}|[\u{20000}-\u{3fffd}]/u
const ZERO_WIDTH_CHARACTER = /\p{Mn}|\p{Me}|\p{Cf}/u

/** Reduces the widest columns until the table fits. Undefined if that is not possible. */
function shrinkWidthsToFit(
  widths: readonly number[],
  { most, isCuttable }: { most: number; isCuttable: (column: number) => boolean },
): number[] | undefined {
  const fitting = [...widths]
  const cuttable = widths.map((_, i) => i).filter(isCuttable)
  let over = totalWidthOf(widths) - most
  while (over > 0) {
    const widestOne = cuttable.reduce<number | undefined>(
      (best, i) => (best === undefined || (fitting[i] ?? 0) > (fitting[best] ?? 0) ? i : best),
      undefined,
    )
    const width = widestOne === undefined ? 0 : (fitting[widestOne] ?? 0)
    if (widestOne === undefined || width <= TRUNCATED_WIDTH_MIN) return undefined
    fitting[widestOne] = width - 1
    over--
  }
  return fitting
}

function widthsOf(columns: readonly string[], cells: readonly (readonly string[])[]): number[] {
  return columns.map((column, i) => maxDisplayWidth([cellText(column), ...cells.map((row) => row[i] ?? '')]))
}

/** Width of all columns with their gaps. */
function totalWidthOf(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + width + GAP, -GAP)
}

/** A time without milliseconds. */
function withoutFraction(cell: string): string {
  return TIME.test(cell) ? cell.replace(/\.\d{3}$/, '') : cell
}

function isTruncatable(cell: string): boolean {
  return (cell.includes(' ') && !TIME.test(cell)) || displayWidth(cell) > UNCUT_LENGTH_MAX
}

function pickColumns(row: Row, columns: readonly string[]): Row {
  return Object.fromEntries(columns.map((column) => [column, row[column]]))
}

function chunks(text: string, size: number): string[] {
  const lines: string[] = []
  let [line, width] = ['', 0]
  for (const character of text) {
    const added = displayWidth(character)
    if (width + added > Math.max(size, TRUNCATED_WIDTH_MIN)) {
      lines.push(line)
      line = ''
      width = 0
    }
    line += character
    width += added
  }
  return [...lines, line]
}

function maxDisplayWidth(texts: readonly string[]): number {
  return texts.reduce((most, text) => Math.max(most, displayWidth(text)), 0)
}
