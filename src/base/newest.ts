/** Sets an entry as the newest of a map, and evicts the oldest while the map has more than `countMax`. */
export function setNewest<Key, Value>(map: Map<Key, Value>, key: Key, value: Value, countMax: number): void {
  map.delete(key)
  keepNewest(map.set(key, value), countMax)
}

/** Evicts the oldest entries while there are more than `countMax`. */
export function keepNewest<Key>(entries: Map<Key, unknown> | Set<Key>, countMax: number): void {
  if (entries.size <= countMax) return
  for (const oldest of entries.keys()) {
    entries.delete(oldest)
    if (entries.size <= countMax) return
  }
}
