const PART_COUNT = 16

/** A map for millions of names, in no certain order. A single `Map` would copy all its entries in one turn when it grows. */
export class SplitMap<Value> {
  readonly #parts: (Map<string, Value> | undefined)[] = []

  get size(): number {
    return this.#parts.reduce((sum, part) => sum + (part?.size ?? 0), 0)
  }

  get(key: string): Value | undefined {
    return this.#parts[indexOf(key)]?.get(key)
  }

  set(key: string, value: Value): void {
    const index = indexOf(key)
    this.#parts[index] = (this.#parts[index] ?? new Map()).set(key, value)
  }

  delete(key: string): void {
    this.#parts[indexOf(key)]?.delete(key)
  }

  *values(): Generator<Value> {
    for (const part of this.#parts) if (part) yield* part.values()
  }
}

/** 32 bits, of which the highest are the best. Stored data depends on it. */
export function hashOf(key: string): number {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x9e37_79b1)
  return hash
}

function indexOf(key: string): number {
  return (hashOf(key) >>> 24) % PART_COUNT
}
