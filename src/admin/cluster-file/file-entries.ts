import { type AttributeRules, alterAttributes } from '../../protocol/model/attributes.ts'
import type { NameKind } from '../../protocol/model/dialect.ts'
import { checkGroup, checkTopic } from '../../protocol/model/names.ts'
import type { YamlValue } from '../formats/yaml/yaml-value.ts'

/** Entries of a cluster file by their names. */
export type ByName<Entry> = Readonly<Record<string, Entry>>

/** Looks up an own property. Unlike `table[name]`, it finds nothing for a name such as `constructor`. */
export function entryOf<Entry>(table: ByName<Entry> | undefined, name: string): Entry | undefined {
  return table && Object.hasOwn(table, name) ? table[name] : undefined
}

/**
 * @param read parses one entry; gets the broker's current entry, if there is one
 * @param storedOf returns the stored name for a key
 */
export function entriesOf<Entry>(
  value: YamlValue,
  now: ByName<Entry> | undefined,
  read: (entry: YamlValue, now: Entry | undefined, name: string) => Entry,
  storedOf = (key: string): string => key,
): ByName<Entry> {
  const entries = new Map<string, Entry>()
  for (const [key, entry] of value.table()) {
    const name = storedOf(key)
    if (entries.has(name)) throw entry.error('is listed by its name and by its alias. Remove one')
    entries.set(name, read(entry, entryOf(now, name), name))
  }
  return Object.fromEntries(entries)
}

export function sortedTable<Entry>(entries: readonly (readonly [string, Entry])[]): ByName<Entry> {
  return Object.fromEntries(entries.toSorted(([one], [other]) => (one < other ? -1 : 1)))
}

/** The non-negative 32-bit integers: the valid range of most numeric broker settings. */
export const INT32 = { min: 0, max: 2 ** 31 - 1 }

/** Computes attribute changes in the request format: `+name` sets an attribute and `-name` removes it. */
export function attributeChanges(
  now: ByName<string> | undefined,
  wanted: ByName<string>,
): Map<string, string> {
  const changed = Object.entries(wanted).filter(([name, value]) => entryOf(now, name) !== value)
  const removed = Object.keys(now ?? {}).filter((name) => !Object.hasOwn(wanted, name))
  return new Map([
    ...changed.map(([name, value]) => [`+${name}`, value] as const),
    ...removed.map((name) => [`-${name}`, ''] as const),
  ])
}

/**
 * Parses the attributes of a topic or group.
 * @param now the current attributes; undefined for a new topic or group
 * @param rules the broker's attribute rules; undefined if unknown
 */
export function readAttributes(
  value: YamlValue,
  now: ByName<string> | undefined,
  rules: AttributeRules | undefined,
): ByName<string> {
  if (now && !value.whole) return now
  const given = value.table()
  const wanted = sortedTable([...given].map(([name, each]) => [name, each.text()]))
  const current = now && new Map(Object.entries(now))
  for (const change of attributeChanges(now, wanted))
    (given.get(change[0].slice(1)) ?? value).check(
      () => rules && alterAttributes(rules, current, new Map([change])),
    )
  return wanted
}

/** @throws MqError with the position in the file */
export function checkNewName(entry: YamlValue, kind: NameKind, name: string): void {
  entry.check(() => (kind === 'topic' ? checkTopic(name) : checkGroup(name)))
}
