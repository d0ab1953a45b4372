/** A cell in one of the tables of a report. */
export interface CellAddress {
  /** The first cells of its row. */
  readonly row: readonly string[]
  readonly column: string
}

export interface ReportTable {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

export function tablesOf(report: string): ReportTable[] {
  return [...report.matchAll(/(?:^\|.*\n?)+/gm)].map(([table]) => {
    const [head = [], , ...rows] = table.trim().split('\n').map(cellsOf)
    return { head, rows }
  })
}

/** The index of a column, or -1. A server's name also matches a title that adds its version. */
export function columnOf({ head }: ReportTable, title: string): number {
  return head.findIndex((each) => each === title || each.replace(/ \d+\.[\d.]+$/, '') === title)
}

/** The median in a cell, without its extremes. Undefined if the report has no figure there. */
export function medianAt(report: string, { row, column }: CellAddress): string | undefined {
  for (const table of tablesOf(report)) {
    const cells = table.rows.find((each) => row.every((name, index) => each[index] === name))
    const median = /^[\d,.]+/.exec(cells?.[columnOf(table, column)] ?? '')?.[0]
    if (median !== undefined) return median
  }
  return undefined
}

/** The value of a cell such as `1,200 (900..1,300)`. NaN if it has none. */
export function numberOf(cell: string | undefined): number {
  return Number.parseFloat(cell?.replaceAll(',', '') ?? '')
}

function cellsOf(line: string): string[] {
  return line
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim())
}
