import { table } from '../measure/report.ts'
import { columnOf, type ReportTable, tablesOf } from './report-cells.ts'

/** What a page shows of the tables that have all of these columns. A table belongs to the first choice that fits. */
export interface TableChoice {
  readonly columns: readonly string[]
  /** Chooses a row by its cells in these columns. Default: all rows. */
  readonly keeps?: (cells: readonly string[]) => boolean
}

/** A `machineLine`, with the command that most reports add. */
const ORIGIN =
  /^.* UTC, (\d+ cores .* GiB), .*, (Node \S+), .* TernMQ \S+ \((\S+)\)(?:\. Command: `(.*)`\.)?$/

/** The captions of tables, which a page replaces by its own text. */
const CAPTION = /^(Ratios|Figures)\b/

/**
 * Shortens a report for a page of the manual: its origins, the chosen parts of its tables, and all
 * its remarks, because these can be reasons to distrust a figure.
 * @throws RangeError if the report has none of the chosen rows
 */
export function excerptOf(report: string, choices: readonly TableChoice[]): string {
  const paragraphs = report.trim().split(/\n{2,}/)
  const all = tablesOf(report)
  const choiceOf = (each: ReportTable): TableChoice | undefined =>
    choices.find(({ columns }) => columns.every((title) => columnOf(each, title) >= 0))
  const tables = choices.flatMap((choice) =>
    joined(
      all.filter((each) => choiceOf(each) === choice),
      choice,
    ),
  )
  if (tables.length === 0)
    throw new RangeError('the report has no row that bench/summary/sections.ts publishes')
  const remarks = paragraphs.filter(
    (text) => !text.startsWith('|') && !ORIGIN.test(text) && !CAPTION.test(text),
  )
  return [...tables, ...remarks, ...originsOf(paragraphs)].join('\n\n')
}

/** One table with the chosen rows and columns, or none if no row is left. */
function joined(tables: readonly ReportTable[], { columns, keeps = () => true }: TableChoice): string[] {
  const narrowed = tables.map((each) => {
    const indexes = columns.map((title) => columnOf(each, title))
    const narrow = (cells: readonly string[]): string[] => indexes.map((index) => cells[index] ?? '')
    return { head: narrow(each.head), rows: each.rows.map(narrow).filter(keeps) }
  })
  const rows = narrowed.flatMap((each) => each.rows)
  return narrowed[0] && rows.length > 0 ? [table(narrowed[0].head, rows)] : []
}

/** One line for each commit and machine, with its commands. */
function originsOf(paragraphs: readonly string[]): string[] {
  const commands = new Map<string, string[]>()
  for (const [, machine, node, commit, command] of paragraphs.map((text) => ORIGIN.exec(text) ?? [])) {
    if (commit === undefined) continue
    const origin = `Commit ${commit}, ${machine}, ${node}`
    const added = command === undefined ? [] : [`\`${command.replace(/ --write \S+/, '').trim()}\``]
    commands.set(origin, [...(commands.get(origin) ?? []), ...added])
  }
  return [...commands].map(([origin, list]) => `${[origin, ...list].join(', ')}.`)
}
