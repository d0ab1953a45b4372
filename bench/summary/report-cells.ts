/** A cell in one of the tables of a report. */
export interface CellAddress {
  /** The first cells of its row. */
  readonly row: readonly string[]
  readonly column: string
}

/** The median in a cell, without its extremes. Undefined if the report has no figure there. */
export function medianAt(report: string, { row, column }: CellAddress): string | undefined {
  for (const [table] of report.matchAll(/(?:^\|.*\n?)+/gm)) {
    const [head = [], , ...rows] = table.trim().split('\n').map(cellsOf)
    const cells = rows.find((each) => row.every((name, index) => each[index] === name))
    const median = /^[\d,.]+/.exec(cells?.[head.indexOf(column)] ?? '')?.[0]
    if (median !== undefined) return median
  }
  return undefined
}

/** Commit and machine of a report, from its `machineLine`. Undefined if the page has no report. */
export function originOf(report: string): { readonly commit: string; readonly machine: string } | undefined {
  const [, machine, commit] = / UTC, (\d+ cores .*? GiB), .* TernMQ \S+ \((\S+)\)/.exec(report) ?? []
  return machine && commit ? { commit, machine } : undefined
}

function cellsOf(line: string): string[] {
  return line
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim())
}
