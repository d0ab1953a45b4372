import type { Clock } from '../../../base/host.ts'
import type { Schema } from './schema.ts'

/** A parsed schema, with the length of its source texts, which counts towards the cache limit. */
export interface LoadedSchema {
  readonly schema: Schema
  readonly characters: number
}

interface Entry {
  readonly loading: Promise<LoadedSchema>
  characters: number
  untilMs: number
}

/** How long load failures and schema files are cached before they are loaded again. */
export const RETRY_MS = 30_000

const ENTRIES_MAX = 500
const CHARACTERS_MAX = 4 * 1024 * 1024

/** An LRU cache of schemas and load failures. Concurrent calls for the same key share one load. */
export class SchemaCache<Key> {
  readonly #clock: Clock
  readonly #keepMs: number
  /** The cache entries, the least recently used first. */
  readonly #entries = new Map<Key, Entry>()

  constructor(clock: Clock, keepMs: number) {
    this.#clock = clock
    this.#keepMs = keepMs
  }

  /** @throws the error of `load`. A rejected promise is cached, but a synchronous throw is not */
  async get(key: Key, load: () => Promise<LoadedSchema>): Promise<Schema> {
    const kept = this.#entries.get(key)
    const entry = kept && this.#clock.monoMs() < kept.untilMs ? kept : this.#start(load)
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    return (await entry.loading).schema
  }

  #start(load: () => Promise<LoadedSchema>): Entry {
    const entry = { loading: load(), characters: 0, untilMs: Number.POSITIVE_INFINITY }
    const settle = (characters: number, keepMs: number): void => {
      entry.characters = characters
      entry.untilMs = this.#clock.monoMs() + keepMs
      this.#trim()
    }
    entry.loading.then(
      ({ characters }) => settle(characters, this.#keepMs),
      () => settle(0, RETRY_MS),
    )
    return entry
  }

  #trim(): void {
    let total = 0
    for (const { characters } of this.#entries.values()) total += characters
    for (const [key, { characters }] of this.#entries) {
      if (total <= CHARACTERS_MAX && this.#entries.size <= ENTRIES_MAX) return
      this.#entries.delete(key)
      total -= characters
    }
  }
}
