import type { YamlValue } from '../yaml/yaml-value.ts'

/** Entries of a cluster file by their names. */
export type Named<Entry> = Readonly<Record<string, Entry>>

/** Unlike `table[name]`, it finds nothing for a name such as `constructor`. */
export function entryOf<Entry>(table: Named<Entry> | undefined, name: string): Entry | undefined {
  return table && Object.hasOwn(table, name) ? table[name] : undefined
}

/** @param read gets the entry that the broker has now, if there is one */
export function entriesOf<Entry>(
  value: YamlValue,
  now: Named<Entry> | undefined,
  read: (entry: YamlValue, now: Entry | undefined, name: string) => Entry,
): Named<Entry> {
  return Object.fromEntries(
    [...value.table()].map(([name, entry]) => [name, read(entry, entryOf(now, name), name)]),
  )
}

export function sortedTable<Entry>(entries: readonly (readonly [string, Entry])[]): Named<Entry> {
  return Object.fromEntries(entries.toSorted(([one], [other]) => (one < other ? -1 : 1)))
}
