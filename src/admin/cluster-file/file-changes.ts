import { PUBLIC_STREAM_PREFIX } from '../../protocol/model/names.ts'
import { JsonOnly, type Row } from '../verb.ts'
import { type FileAcl, type FileUser, flatRights } from './acl-file.ts'
import type { BrokerContents } from './broker-contents.ts'
import type { ApplyRules, Change } from './change.ts'
import type { ClusterFile } from './cluster-file.ts'
import { type ByName, entryOf } from './file-entries.ts'
import { NEW_GROUP } from './group-entry.ts'
import { NEW_TOPIC } from './topic-entry.ts'

/** The placeholder that is printed instead of a password. */
export const PASSWORD_PLACEHOLDER = '(from the file)'

/** Computes the changes that make a broker match a cluster file. */
export function changesOf(
  {
    held,
    acl,
    wanted,
  }: { readonly held: BrokerContents; readonly acl: FileAcl | undefined; readonly wanted: ClusterFile },
  { prune, setPasswords }: ApplyRules,
): Change[] {
  const compared = (
    what: Change['what'],
    now: ByName<object>,
    file: ByName<object> | undefined,
    prunable = now,
  ): Change[] =>
    file ? [...createsAndUpdates(what, now, file), ...(prune ? deletions(what, prunable, file) : [])] : []
  const shownUser = ({ password, ...shown }: FileUser): object => ({
    ...shown,
    ...(setPasswords && password && { password: PASSWORD_PLACEHOLDER }),
  })
  const users =
    wanted.users &&
    Object.fromEntries(Object.entries(wanted.users).map(([name, user]) => [name, shownUser(user)]))
  const { rights, defaultRights } = wanted
  // The topic of a stream goes only with its stream.
  const prunableTopics = Object.entries(held.created.topics).filter(
    ([name]) => !name.startsWith(PUBLIC_STREAM_PREFIX),
  )
  return [
    ...compared('topic', held.topics, wanted.topics, Object.fromEntries(prunableTopics)),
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

/** Formats a change as one table row per field. A new entry shows only its non-default fields. */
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

function createsAndUpdates(what: Change['what'], held: ByName<object>, file: ByName<object>): Change[] {
  return Object.entries(file).flatMap(([name, now]): Change[] => {
    const before = entryOf(held, name)
    if (JSON.stringify(before) === JSON.stringify(now)) return []
    return [{ change: before ? 'change' : 'create', what, name, before, now }]
  })
}

function deletions(what: Change['what'], held: ByName<object>, file: ByName<object>): Change[] {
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

/** Flattens an object into pairs of dotted path and value, such as `attributes.message.type`. */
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
