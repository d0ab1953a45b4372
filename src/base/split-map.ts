/** A `Map` copies all its entries in one turn when it grows. */
const PART_SIZE_MAX = 2 ** 18

/** A map for millions of entries. */
export class SplitMap<Key, Value extends object> {
  readonly #parts: Map<Key, Value>[] = []

  get size(): number {
    return this.#parts.reduce((sum, part) => sum + part.size, 0)
  }

  get(key: Key): Value | undefined {
    for (const part of this.#parts) {
      const value = part.get(key)
      if (value) return value
    }
    return undefined
  }

  /** The key must be new. */
  add(key: Key, value: Value): void {
    const part = this.#parts.find(({ size }) => size < PART_SIZE_MAX)
    if (part) part.set(key, value)
    else this.#parts.push(new Map([[key, value]]))
  }

  delete(key: Key): void {
    for (const part of this.#parts) if (part.delete(key)) return
  }

  *values(): Generator<Value> {
    for (const part of this.#parts) yield* part.values()
  }
}
