import type { Clock } from '../../../base/host.ts'
import type { Schema } from './schema.ts'

/** A parsed schema, with the length of its texts. */
export interface Loaded {
  readonly schema: Schema
  readonly characters: number
}

interface Entry {
  readonly loading: Promise<Loaded>
  characters: number
  untilMs: number
}

/** Failures and files are used for this time, and then tried again. */
export const RETRY_MS = 30_000

const ENTRIES_MAX = 500
const CHARACTERS_MAX = 4 * 1024 * 1024

/** Keeps the schemas and the failures that were used last. Calls for the same key share one load. */
export class SchemaCache<Key> {
  readonly #clock: Clock
  readonly #keepMs: number
  /** The least recently used comes first. */
  readonly #entries = new Map<Key, Entry>()

  constructor(clock: Clock, keepMs: number) {
    this.#clock = clock
    this.#keepMs = keepMs
  }

  /** @throws what `load` has thrown. It is kept only if the promise was rejected */
  async get(key: Key, load: () => Promise<Loaded>): Promise<Schema> {
    const kept = this.#entries.get(key)
    const entry = kept && this.#clock.monoMs() < kept.untilMs ? kept : this.#start(load)
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    return (await entry.loading).schema
  }

  #start(load: () => Promise<Loaded>): Entry {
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
