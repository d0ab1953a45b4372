// Converts between the parts `vhosts` and `userTags` of a cluster file and a broker's definitions.
import type { YamlValue } from '../../../../admin/formats/yaml/yaml-value.ts'
import { groupedBy } from '../../../../base/lists.ts'
import { DEFAULT_VHOST } from '../../../../protocol/catalogue/vhosts.ts'
import type { DefinitionEntry, EntryKind } from '../../model/types/definition-entry.ts'
import { isEqual, isTable, type Table, textOf, type Value } from '../../model/types/table.ts'

export type FileEntry = DefinitionEntry & { readonly entry: YamlValue }

const POLICY = { pattern: null, 'apply-to': 'all', priority: 0, definition: {} }

/** The keys of each kind, with their values in a new entry. A key with null is a text that the file must have. */
export const DEFAULTS: Readonly<Record<EntryKind, Table>> = {
  vhost: {
    description: '',
    tags: [],
    default_queue_type: 'classic',
    default_delivery_limit: true,
    protected_from_deletion: false,
    limits: {},
  },
  policy: POLICY,
  'operator policy': { ...POLICY, 'apply-to': 'queues' },
  exchange: { type: 'direct', auto_delete: false, internal: false, arguments: {} },
  queue: { type: '', auto_delete: false, arguments: {} },
  binding: { source: null, destination: null, destination_type: 'queue', routing_key: '', arguments: {} },
  'topic permission': { exchange: null, write: null, read: null },
  permission: { configure: null, write: null, read: null },
  tags: { tags: [] },
}

/** What a virtual host contains. Bindings are a list, and the topic permissions a list for each user. */
const SECTIONS = {
  policies: 'policy',
  operator_policies: 'operator policy',
  exchanges: 'exchange',
  queues: 'queue',
  bindings: 'binding',
  permissions: 'permission',
  topic_permissions: 'topic permission',
} as const

/** Identifies an entry. */
export function keyOf({ fields, kind, name, vhost }: DefinitionEntry): string {
  const detail = kind === 'binding' ? completed(kind, fields) : kind === 'topic permission' && fields.exchange
  return textOf([kind, vhost, name, detail ?? null])
}

/** Returns all keys of the kind, in their order. A queue's type is in `type` alone. */
export function completed(kind: EntryKind, given: Table, before: Table = {}): Table {
  const fields = { ...given }
  if (kind === 'queue' && isTable(given.arguments)) {
    const { 'x-queue-type': type, ...others } = given.arguments
    Object.assign(fields, { arguments: others }, type && { type })
  }
  return Object.fromEntries(
    Object.entries(DEFAULTS[kind]).map(([key, usual]) => [key, fields[key] ?? before[key] ?? usual]),
  )
}

/** Reads the entries with the keys that they name. @throws MqError with the position in the file */
export function* readEntries(vhosts: YamlValue, userTags: YamlValue): Iterable<FileEntry> {
  for (const [vhost, host] of vhosts.table()) {
    yield readEntry(host, { kind: 'vhost', vhost, name: '' }, Object.keys(SECTIONS))
    for (const [key, kind] of Object.entries(SECTIONS))
      yield* readSection(host.table().get(key)?.whole, kind, vhost)
  }
  for (const [name, entry] of userTags.table()) {
    const tags = entry.list().map((tag) => tag.text())
    yield { kind: 'tags', vhost: '', name, fields: { tags }, entry }
  }
}

/** Leaves out the virtual host `/` while it is as a new broker has it. */
export function filePartsOf(entries: readonly DefinitionEntry[]): { vhosts?: object; userTags?: object } {
  const tags = entries.filter(({ kind }) => kind === 'tags')
  const hosts = [
    ...groupedBy(
      entries.filter(({ kind }) => kind !== 'tags'),
      ({ vhost }) => vhost,
    ),
  ]
    .map(([vhost, own]) => [vhost, hostOf(own)] as const)
    .filter(([vhost, host]) => vhost !== DEFAULT_VHOST || !isEqual(host, DEFAULTS.vhost))
  return {
    ...(hosts.length > 0 && { vhosts: Object.fromEntries(hosts) }),
    ...(tags.length > 0 && {
      userTags: Object.fromEntries(tags.map(({ fields, name }) => [name, fields.tags])),
    }),
  }
}

function hostOf(entries: readonly DefinitionEntry[]): Table {
  const byKind = groupedBy(entries, ({ kind }) => kind)
  const host: Record<string, Value> = { ...byKind.get('vhost')?.[0]?.fields }
  for (const [key, kind] of Object.entries(SECTIONS)) {
    const byName = [...groupedBy(byKind.get(kind) ?? [], ({ name }) => name)].map(([name, same]) => {
      const all = same.map(({ fields }) => fields)
      return [name, isListed(kind) ? all : (all[0] ?? {})] as const
    })
    if (byName[0]) host[key] = kind === 'binding' ? byName[0][1] : Object.fromEntries(byName)
  }
  return host
}

function isListed(kind: EntryKind): boolean {
  return kind === 'binding' || kind === 'topic permission'
}

function* readSection(section: YamlValue | undefined, kind: EntryKind, vhost: string): Iterable<FileEntry> {
  if (!section) return
  for (const [name, value] of kind === 'binding' ? [['', section] as const] : section.table())
    for (const entry of isListed(kind) ? value.list() : [value]) yield readEntry(entry, { kind, vhost, name })
}

function readEntry(
  entry: YamlValue,
  place: Omit<DefinitionEntry, 'fields'>,
  otherKeys: readonly string[] = [],
): FileEntry {
  const defaults = DEFAULTS[place.kind]
  const given = entry.fields([...Object.keys(defaults), ...otherKeys])
  const fields = Object.entries(defaults).flatMap(([key, usual]) => {
    const value = given[key]?.given
    return value ? [[key, readLike(usual, value)] as const] : []
  })
  return { ...place, fields: Object.fromEntries(fields), entry }
}

function readLike(usual: Value, value: YamlValue): Value {
  if (typeof usual === 'boolean') return value.flag()
  if (typeof usual === 'number') return value.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
  if (Array.isArray(usual)) return value.list().map((item) => item.text())
  if (!isTable(usual)) return value.text()
  return Object.fromEntries([...value.table()].map(([name, each]) => [name, each.toTypedValue() as Value]))
}
