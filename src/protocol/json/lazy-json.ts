import type { FastJson } from './fastjson.ts'

/** An entry of a lazy table; undefined for a step of work that produces no entry. */
export type LazyEntry = readonly [key: FastJson, value: FastJson] | undefined

/** A large table whose entries are converted to JSON only when written. Their source must not change until then. */
export class LazyTable {
  readonly lazy = 'table'
  readonly entries: Iterable<LazyEntry>

  constructor(entries: Iterable<LazyEntry>) {
    this.entries = entries
  }
}

/** A large list whose items are converted to JSON only when written. */
export class LazyList {
  readonly lazy = 'list'
  readonly items: Iterable<FastJson>

  constructor(items: Iterable<FastJson>) {
    this.items = items
  }
}

/** Maps an iterable lazily: converts each item when it is needed, again in each iteration. */
export function mapLazily<Item, Result>(
  items: Iterable<Item>,
  convert: (item: Item) => Result,
): Iterable<Result> {
  return {
    *[Symbol.iterator](): Generator<Result> {
      for (const item of items) yield convert(item)
    },
  }
}

/** A table with the same keys, whose values are converted when they are written. */
export function lazyValues<Value>(
  table: Iterable<readonly [string, Value]>,
  jsonOf: (value: Value) => FastJson,
): LazyTable {
  return new LazyTable(mapLazily(table, ([key, value]) => [key, jsonOf(value)]))
}

/** Returns a lazy table that groups items by key, with one entry per key. */
export function lazyGroups<Item>(
  items: Iterable<Item>,
  keyOf: (item: Item) => string,
  jsonOf: (group: readonly Item[], key: string) => FastJson,
): LazyTable {
  return new LazyTable({
    *[Symbol.iterator](): Generator<LazyEntry> {
      const groups = new Map<string, Item[]>()
      for (const item of items) {
        const key = keyOf(item)
        const group = groups.get(key)
        if (group) group.push(item)
        else groups.set(key, [item])
        yield undefined
      }
      for (const [key, group] of groups) yield [key, jsonOf(group, key)]
    },
  })
}

/** Converts a lazy table or list at once. Returns other values as they are. */
export function materialize(value: FastJson): FastJson {
  if (value instanceof LazyList) return [...value.items]
  if (!(value instanceof LazyTable)) return value
  const table = new Map<FastJson, FastJson>()
  for (const entry of value.entries) if (entry) table.set(entry[0], entry[1])
  return table
}
