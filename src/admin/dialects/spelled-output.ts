// Gives the results of all verbs the names that users know. Cells keep their values: the names go into `display`.
import type { NameKind } from '../../protocol/model/dialect.ts'
import { withDisplay } from '../output/displayed.ts'
import { JsonOnly, type Lines, type Output, type Row, type Value, type VerbContext } from '../verb.ts'
import { type Spelling, STORED_NAME } from './spelling.ts'

/** Cells that are one name, or a list of names. */
const NAME_CELLS: ReadonlyMap<string, NameKind> = new Map([
  ['topic', 'topic'],
  ['origin', 'topic'],
  ['contradictionList', 'topic'],
  ['group', 'group'],
])

/** Cells that are lists of rows. */
const LIST_CELLS: ReadonlySet<string> = new Set(['groupList', 'topicList', 'subscriptionList'])

/** Cells with names among other words. They have nothing of the content of messages. */
const TEXT_CELLS: ReadonlySet<string> = new Set([
  'groups',
  'topics',
  'subscribed',
  'what',
  'finding',
  'todo',
  'command',
])

/** The subject of an audit entry. That of a permission is a user. */
const ABOUT_NAMES = /^(Topic|Group):/

type Names = Pick<Spelling, 'shown' | 'inText'>

/** Lets a verb print while it runs. */
export function spelledContext(context: VerbContext): VerbContext {
  const { notify, print, progress, redraw, spelling, warn } = context
  // a copy would call the getters of the context
  return Object.assign(context, {
    notify: (text) => notify(spelling.inText(text)),
    warn: (text) => warn(spelling.inText(text)),
    print: (row, text) => print(spelledRow(spelling, row), text),
    progress: (done, total, about) => progress(done, total, spelling.inText(about)),
    redraw: (output) => redraw(withNames(spelling, output)),
  } satisfies Partial<VerbContext>)
}

/** Asks the brokers only if the result has a name that may be an alias. */
export async function spelledOutput(spelling: Spelling, output: Output): Promise<Output> {
  let mayHaveAlias = false
  const search = (kind: NameKind, stored: string): string => {
    mayHaveAlias ||= spelling.mayBeAlias(kind, stored)
    return stored
  }
  withNames({ shown: search, inText: (text) => text }, output)
  if (mayHaveAlias) await spelling.load()
  return withNames(spelling, output)
}

function spelledRow(names: Names, row: Row): Row {
  const cells = changedCells(names, row)
  return cells ? withDisplay(row, cells) : row
}

/** Rows come first, so that their names are known in the sentences. */
function withNames(names: Names, given: Output): Output {
  const rowOf = (row: Row): Row => spelledRow(names, row)
  const linesOf = (lines: Lines): Lines => [lines].flat().map((line) => names.inText(line))
  const output = given.failure === undefined ? given : { ...given, failure: names.inText(given.failure) }
  if (output.kind === 'record') return { ...output, record: rowOf(output.record) }
  if (output.kind === 'check') return { ...output, text: names.inText(output.text) }
  if (output.kind === 'done')
    return { ...output, ...(output.record && { record: rowOf(output.record) }), text: linesOf(output.text) }
  return {
    ...output,
    rows: output.rows.map(rowOf),
    ...(output.jsonRows && { jsonRows: output.jsonRows.map(rowOf) }),
    ...(output.note && { note: linesOf(output.note) }),
    ...(output.empty && { empty: names.inText(output.empty) }),
  }
}

function changedCells(names: Names, row: Row): Row | undefined {
  let changed: Record<string, Value> | undefined
  for (const cell in row) {
    const value = cellOf(names, row, cell)
    if (Object.is(value, row[cell])) continue
    changed ??= {}
    changed[cell] = value
  }
  return changed
}

function cellOf(names: Names, row: Row, cell: string): Value {
  const value = row[cell]
  // the changes of `diff` and `import` say what they name
  const kind = NAME_CELLS.get(cell === 'name' ? String(row.what) : cell)
  if (typeof value === 'string') {
    if (kind) return names.shown(kind, value)
    return TEXT_CELLS.has(cell) || (cell === 'subject' && ABOUT_NAMES.test(value))
      ? textOf(names, value)
      : value
  }
  const list = value instanceof JsonOnly && (kind || LIST_CELLS.has(cell)) && value.toJSON()
  if (!Array.isArray(list)) return value
  const items = list.map((item): unknown => {
    if (kind) return names.shown(kind, item)
    const cells = changedCells(names, item)
    return cells ? { ...item, ...cells } : item
  })
  return items.some((item, index) => item !== list[index]) ? new JsonOnly(items) : value
}

function textOf(names: Names, text: string): string {
  for (const word of text.match(STORED_NAME) ?? [])
    if (names.shown('topic', word) === word) names.shown('group', word)
  return names.inText(text)
}
