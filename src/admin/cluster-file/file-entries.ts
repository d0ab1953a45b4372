import { type AttributeRules, alterAttributes } from '../../protocol/model/attributes.ts'
import type { NameKind } from '../../protocol/model/dialect.ts'
import { checkGroup, checkTopic } from '../../protocol/model/names.ts'
import type { YamlValue } from '../formats/yaml/yaml-value.ts'

/** Entries of a cluster file by their names. */
export type Named<Entry> = Readonly<Record<string, Entry>>

/** Unlike `table[name]`, it finds nothing for a name such as `constructor`. */
export function entryOf<Entry>(table: Named<Entry> | undefined, name: string): Entry | undefined {
  return table && Object.hasOwn(table, name) ? table[name] : undefined
}

/**
 * @param read gets the entry that the broker has now, if there is one
 * @param storedOf returns the stored name for a key
 */
export function entriesOf<Entry>(
  value: YamlValue,
  now: Named<Entry> | undefined,
  read: (entry: YamlValue, now: Entry | undefined, name: string) => Entry,
  storedOf = (key: string): string => key,
): Named<Entry> {
  const entries = new Map<string, Entry>()
  for (const [key, entry] of value.table()) {
    const name = storedOf(key)
    if (entries.has(name)) throw entry.error('is listed by its name and by its alias. Remove one')
    entries.set(name, read(entry, entryOf(now, name), name))
  }
  return Object.fromEntries(entries)
}

export function sortedTable<Entry>(entries: readonly (readonly [string, Entry])[]): Named<Entry> {
  return Object.fromEntries(entries.toSorted(([one], [other]) => (one < other ? -1 : 1)))
}

/** Range of most numbers in the settings of a broker. */
export const INT32 = { min: 0, max: 2 ** 31 - 1 }

/** Names with their values, as a request for a change has them: `+name` and `-name`. */
export function attributeChanges(now: Named<string> | undefined, wanted: Named<string>): Map<string, string> {
  const changed = Object.entries(wanted).filter(([name, value]) => entryOf(now, name) !== value)
  const removed = Object.keys(now ?? {}).filter((name) => !Object.hasOwn(wanted, name))
  return new Map([
    ...changed.map(([name, value]) => [`+${name}`, value] as const),
    ...removed.map((name) => [`-${name}`, ''] as const),
  ])
}

/**
 * Reads the attributes of a topic or group.
 * @param now undefined for a new one
 * @param rules those of the broker; undefined if they are not known
 */
export function readAttributes(
  value: YamlValue,
  now: Named<string> | undefined,
  rules: AttributeRules | undefined,
): Named<string> {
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

/** @throws MqError with the place in the file */
export function checkNewName(entry: YamlValue, kind: NameKind, name: string): void {
  entry.check(() => (kind === 'topic' ? checkTopic(name) : checkGroup(name)))
}
