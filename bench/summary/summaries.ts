import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectDir } from '../measure/paths.ts'
import { replaceSection, table } from '../measure/report.ts'
import { largeCluster } from './large-cluster.ts'
import { medianAt, originOf } from './report-cells.ts'
import { type SummaryRow, summaryTables } from './summary-rows.ts'

/** Replaces a figure that its report does not have. */
export const NOT_MEASURED = 'not measured'

/** Returns the text of a page in docs/performance/, by its name. */
type Reports = (page: string) => string

export const publishedReport: Reports = (page) => read(`docs/performance/${page}.md`)

/** The files with a summary as they must be, by their paths in the project. */
export function summaryPages(): Map<string, string> {
  const summaries = {
    'README.md': headlines(publishedReport),
    'README.zh-CN.md': headlines(publishedReport),
    'docs/performance.md': fullSummary(publishedReport),
    'docs/operations/sizing.md': largeCluster(publishedReport('catalogue')),
  }
  return new Map(
    Object.entries(summaries).map(([path, text]) => [path, replaceSection(read(path), 'summary', text)]),
  )
}

export function writeSummaries(): void {
  for (const [path, text] of summaryPages()) writeFileSync(join(projectDir, path), text)
}

/** All rows, each with its report and the measured commit. */
export function fullSummary(reports: Reports): string {
  const cellsOf = (row: SummaryRow): string[] => [
    ...figuresOf(row, reports),
    `[${row.page}](performance/${row.page}.md)`,
    originOf(reports(row.page))?.commit ?? '',
  ]
  const tables = summaryTables.map(({ head, rows }) =>
    table([...head, 'report', 'commit'], rows.map(cellsOf)),
  )
  return [
    legend(
      summaryTables.flatMap(({ rows }) => rows),
      reports,
    ),
    ...tables,
  ].join('\n\n')
}

function headlines(reports: Reports): string {
  const shown = summaryTables
    .map(({ head, rows }) => ({ head, rows: rows.filter(({ isHeadline }) => isHeadline) }))
    .filter(({ rows }) => rows.length > 0)
  const tables = shown.map(({ head, rows }) =>
    table(
      head,
      rows.map((row) => figuresOf(row, reports)),
    ),
  )
  return [
    legend(
      shown.flatMap(({ rows }) => rows),
      reports,
    ),
    ...tables,
  ].join('\n\n')
}

function figuresOf({ about, ours, page, theirs }: SummaryRow, reports: Reports): string[] {
  return [about, ...[ours, theirs].map((cell) => medianAt(reports(page), cell) ?? NOT_MEASURED)]
}

function legend(rows: readonly SummaryRow[], reports: Reports): string {
  const machines = new Set(rows.flatMap(({ page }) => originOf(reports(page))?.machine ?? []))
  const caution =
    machines.size > 1 ? ' Rows can be from different machines, so compare only within a row.' : ''
  return `Medians. Client and server share a machine with ${[...machines].join(', or ')}. CPU time is the server's.${caution}`
}

function read(path: string): string {
  return readFileSync(join(projectDir, path), 'utf8')
}
