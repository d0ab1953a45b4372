const SHARD_COUNT = 16

/** An unordered map for millions of names, in 16 shards. A single `Map` would block the event loop when it grows. */
export class ShardedMap<Value> {
  readonly #shards: (Map<string, Value> | undefined)[] = []

  get size(): number {
    return this.#shards.reduce((sum, part) => sum + (part?.size ?? 0), 0)
  }

  get(key: string): Value | undefined {
    return this.#shards[indexOf(key)]?.get(key)
  }

  set(key: string, value: Value): void {
    const index = indexOf(key)
    this.#shards[index] = (this.#shards[index] ?? new Map()).set(key, value)
  }

  delete(key: string): void {
    this.#shards[indexOf(key)]?.delete(key)
  }

  *values(): Generator<Value> {
    for (const part of this.#shards) if (part) yield* part.values()
  }
}

/** 32-bit string hash whose high bits are mixed best. Do not change it: stored data depends on it. */
export function hashOf(key: string): number {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x9e37_79b1)
  return hash
}

function indexOf(key: string): number {
  return (hashOf(key) >>> 24) % SHARD_COUNT
}
