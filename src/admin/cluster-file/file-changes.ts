import { JsonOnly, type Row } from '../verb.ts'
import { type FileAcl, type FileUser, flatRights } from './acl-file.ts'
import type { ClusterFile } from './cluster-file.ts'
import { entryOf, type Named } from './file-entries.ts'
import { NEW_GROUP } from './group-entry.ts'
import type { Held } from './held-state.ts'
import { NEW_TOPIC } from './topic-entry.ts'

/** A difference between a broker and a file. */
export interface Change {
  readonly change: 'create' | 'change' | 'delete'
  readonly what: 'topic' | 'group' | 'user' | 'right' | 'default right'
  readonly name: string
  readonly before: object | undefined
  readonly now: object | undefined
}

/** How a file is applied. */
export interface ApplyRules {
  readonly prune: boolean
  readonly setPasswords: boolean
}

/** Stands for a password in the output. */
const HIDDEN = '(from the file)'

/** What makes a broker equal to a file. */
export function changesOf(
  {
    held,
    acl,
    wanted,
  }: { readonly held: Held; readonly acl: FileAcl | undefined; readonly wanted: ClusterFile },
  { prune, setPasswords }: ApplyRules,
): Change[] {
  const compared = (
    what: Change['what'],
    now: Named<object>,
    file: Named<object> | undefined,
    prunable = now,
  ): Change[] => (file ? [...made(what, now, file), ...(prune ? deleted(what, prunable, file) : [])] : [])
  const shownUser = ({ type, status, password }: FileUser): object => ({
    type,
    status,
    ...(setPasswords && password && { password: HIDDEN }),
  })
  const users =
    wanted.users &&
    Object.fromEntries(Object.entries(wanted.users).map(([name, user]) => [name, shownUser(user)]))
  const { rights, defaultRights } = wanted
  return [
    ...compared('topic', held.topics, wanted.topics, held.created.topics),
    ...compared('group', held.groups, wanted.groups, held.created.groups),
    ...compared('user', acl?.users ?? {}, users),
    ...compared('right', flatRights(acl?.rights ?? {}), rights && flatRights(rights)),
    ...compared(
      'default right',
      flatRights(acl?.defaultRights ?? {}),
      defaultRights && flatRights(defaultRights),
    ),
  ]
}

/** A change as `--json` prints it. */
export function jsonRowOf(change: Change): Row {
  const { what, name, before, now } = change
  const fields = new JsonOnly(fieldChanges(change))
  return {
    change: change.change,
    what,
    name,
    before: JSON.stringify(before),
    now: JSON.stringify(now),
    fields,
  }
}

/** A change for people: one row per field. For a new entry, only fields that do not have their default. */
export function shownRowsOf(change: Change): Row[] {
  const { what, name } = change
  const texts = fieldChanges(change).map(({ field, before, now }) =>
    change.change === 'create'
      ? `${field} ${valueText(now)}`
      : `${field} ${valueText(before)} → ${valueText(now)}`,
  )
  const lines = change.change === 'change' ? texts : [texts.join(', ')]
  return lines.map((fields) => ({ change: change.change, what, name, fields }))
}

function made(what: Change['what'], held: Named<object>, file: Named<object>): Change[] {
  return Object.entries(file).flatMap(([name, now]): Change[] => {
    const before = entryOf(held, name)
    if (JSON.stringify(before) === JSON.stringify(now)) return []
    return [{ change: before ? 'change' : 'create', what, name, before, now }]
  })
}

function deleted(what: Change['what'], held: Named<object>, file: Named<object>): Change[] {
  return Object.entries(held)
    .filter(([name]) => !Object.hasOwn(file, name))
    .map(([name, before]) => ({ change: 'delete', what, name, before, now: undefined }))
}

const defaults: Readonly<Partial<Record<Change['what'], object>>> = { topic: NEW_TOPIC, group: NEW_GROUP }

function fieldChanges({ what, before, now }: Change): { field: string; before: unknown; now: unknown }[] {
  if (!now) return []
  const [was, is] = [new Map(leavesOf(before ?? defaults[what] ?? { from: [] })), new Map(leavesOf(now))]
  return [...new Set([...is.keys(), ...(before ? was.keys() : [])])]
    .filter((field) => JSON.stringify(was.get(field)) !== JSON.stringify(is.get(field)))
    .map((field) => ({ field, before: before && was.get(field), now: is.get(field) }))
}

/** Values and lists by their paths: `attributes.message.type`. */
function leavesOf(table: object, path = ''): [string, unknown][] {
  return Object.entries(table).flatMap(([name, value]: [string, unknown]): [string, unknown][] =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? leavesOf(value, `${path}${name}.`)
      : [[path + name, value]],
  )
}

function valueText(value: unknown): string {
  if (value === undefined) return '-'
  if (Array.isArray(value)) return `[${value.map(valueText).join(', ')}]`
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}
