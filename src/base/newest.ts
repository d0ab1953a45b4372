/** Makes an entry the last one of a map. The first ones are deleted while the map has more than `countMax`. */
export function setNewest<Key, Value>(map: Map<Key, Value>, key: Key, value: Value, countMax: number): void {
  map.delete(key)
  keepNewest(map.set(key, value), countMax)
}

/** Deletes the first entries while there are more than `countMax`. */
export function keepNewest<Key>(entries: Map<Key, unknown> | Set<Key>, countMax: number): void {
  if (entries.size <= countMax) return
  for (const oldest of entries.keys()) {
    entries.delete(oldest)
    if (entries.size <= countMax) return
  }
}
