import { DefinedMap } from '../bridge/model/defined-map.ts'
import type { QueueEngine } from '../queues/queue-engine.ts'

export const MARKS_KIND = 40

/** Only producers that were never closed pile up. */
const PRODUCERS_MAX = 100_000
const RECENT_MAX = PRODUCERS_MAX / 10

/** The last sequence number of each producer that repeats sends after a failover. It is in the entry of its message. */
export class ProducerMarks {
  readonly #stored: DefinedMap<number>
  /** Changes of the open entry. */
  readonly #changed = new Map<string, number>()
  /** Producers near the end of the stored order. To move one at each send would double its writes. */
  readonly #recent = new Set<string>()

  constructor(engine: QueueEngine) {
    this.#stored = new DefinedMap(engine, MARKS_KIND)
    engine.listen({
      sealing: () => this.#write(),
      reset: () => {
        this.#changed.clear()
        this.#recent.clear()
      },
    })
  }

  covers(producer: string, sequence: number): boolean {
    return sequence <= (this.#changed.get(producer) ?? this.#stored.all.get(producer) ?? -1)
  }

  /** Call it in the synchronous stretch that stores the message. */
  set(producer: string, sequence: number): void {
    if (this.#changed.set(producer, sequence).size > PRODUCERS_MAX) this.#write()
  }

  delete(producer: string): void {
    this.#changed.delete(producer)
    this.#stored.delete(producer)
  }

  #write(): void {
    if (this.#changed.size === 0) return
    const stored = this.#stored
    for (const [producer, sequence] of this.#changed) {
      if (this.#recent.size >= RECENT_MAX) this.#recent.clear()
      if (!this.#recent.has(producer)) stored.delete(producer)
      this.#recent.add(producer)
      stored.set(producer, sequence)
    }
    for (const oldest of stored.all.size > PRODUCERS_MAX ? stored.all.keys() : []) {
      if (stored.all.size <= PRODUCERS_MAX) break
      if (!this.#changed.has(oldest)) stored.delete(oldest)
    }
    this.#changed.clear()
  }
}
