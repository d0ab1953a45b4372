// Translates stored aliases in command output to the names users know. Cells keep their values; names go into
// `display`.
import type { NameKind } from '../../protocol/model/dialect.ts'
import { withDisplay } from '../output/displayed.ts'
import { JsonOnly, type Lines, type Output, type Row, type Value, type VerbContext } from '../verb.ts'
import { type NameTranslator, STORED_NAME, withoutOtherNames } from './name-translator.ts'

/** The cells that hold a topic or group name, or a list of such names. */
const NAME_CELLS: ReadonlyMap<string, NameKind> = new Map([
  ['topic', 'topic'],
  ['origin', 'topic'],
  ['contradictionList', 'topic'],
  ['group', 'group'],
])

/** The names of the output cells that hold lists of nested rows. */
const LIST_CELLS: ReadonlySet<string> = new Set(['groupList', 'topicList', 'subscriptionList'])

/** The output cells with free text in which topic and group names are translated. None has message content. */
const TEXT_CELLS: ReadonlySet<string> = new Set([
  'groups',
  'topics',
  'subscribed',
  'what',
  'finding',
  'todo',
  'command',
])

/** Matches the subject of an audit log entry if it names a topic or group, as opposed to a user. */
const TOPIC_OR_GROUP_SUBJECT = /^(Topic|Group):/

type Names = Pick<NameTranslator, 'shownName' | 'translateText'>

/** Wraps a command's context so that output printed while it runs has its aliases translated. */
export function withTranslatedOutput(context: VerbContext): VerbContext {
  const { notify, print, progress, redraw, spelling, warn } = context
  // Modify the context in place, because copying it would call its getters.
  return Object.assign(context, {
    notify: (text) => notify(spelling.translateText(text)),
    warn: (text) => warn(spelling.translateText(text)),
    print: (row, text) => print(translateRow(spelling, row), text),
    progress: (done, total, about) => progress(done, total, spelling.translateText(about)),
    redraw: (output) => redraw(withShownNames(spelling, output)),
  } satisfies Partial<VerbContext>)
}

/** Translates the aliases in a result. Queries the brokers only if the result has a name that may be an alias. */
export async function translateOutput(spelling: NameTranslator, output: Output): Promise<Output> {
  let mayHaveAlias = false
  const search = (kind: NameKind, stored: string): string => {
    mayHaveAlias ||= spelling.mayBeAlias(kind, stored)
    return stored
  }
  withShownNames({ shownName: search, translateText: (text) => text }, output)
  if (mayHaveAlias) await spelling.loadDialects()
  return withShownNames(spelling, output)
}

function translateRow(names: Names, row: Row): Row {
  const cells = changedCells(names, row)
  return cells ? withDisplay(row, cells) : row
}

/** Translates the rows first, so that their names are already known when the sentences are translated. */
function withShownNames(names: Names, given: Output): Output {
  const rowOf = (row: Row): Row => translateRow(names, row)
  const linesOf = (lines: Lines): Lines => [lines].flat().map((line) => names.translateText(line))
  const output =
    given.failure === undefined ? given : { ...given, failure: names.translateText(given.failure) }
  if (output.kind === 'record') return { ...output, record: rowOf(output.record) }
  if (output.kind === 'check') return { ...output, text: names.translateText(output.text) }
  if (output.kind === 'done')
    return { ...output, ...(output.record && { record: rowOf(output.record) }), text: linesOf(output.text) }
  return {
    ...output,
    rows: output.rows.map(rowOf),
    ...(output.jsonRows && { jsonRows: output.jsonRows.map(rowOf) }),
    ...(output.note && { note: linesOf(output.note) }),
    ...(output.empty && { empty: names.translateText(output.empty) }),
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
  // A row of a virtual host is about a queue or an exchange, whose name can have any form.
  if (row.vhost && cell !== 'topic') return value
  // In rows of `diff` and `import`, the cell `what` says which kind of name the cell `name` holds.
  const kind = NAME_CELLS.get(cell === 'name' ? String(row.what) : cell)
  if (typeof value === 'string') {
    if (kind) return names.shownName(kind, value)
    return TEXT_CELLS.has(cell) || (cell === 'subject' && TOPIC_OR_GROUP_SUBJECT.test(value))
      ? textOf(names, value)
      : value
  }
  const list = value instanceof JsonOnly && (kind || LIST_CELLS.has(cell)) && value.toJSON()
  if (!Array.isArray(list)) return value
  const items = list.map((item): unknown => {
    if (kind) return names.shownName(kind, item)
    const cells = changedCells(names, item)
    return cells ? { ...item, ...cells } : item
  })
  return items.some((item, index) => item !== list[index]) ? new JsonOnly(items) : value
}

function textOf(names: Names, text: string): string {
  for (const word of withoutOtherNames(text).match(STORED_NAME) ?? [])
    if (names.shownName('topic', word) === word) names.shownName('group', word)
  return names.translateText(text)
}
