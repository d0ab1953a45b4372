import { DefinedMap } from '../../../../broker/queues/defined-map.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'

export const MARKS_KIND = 40

/** Only producers that were never closed pile up. */
const PRODUCERS_MAX = 100_000
const RECENT_MAX = PRODUCERS_MAX / 10

/** Further ones are merged. A stored send can then count as skipped, but never the reverse. */
const GAPS_MAX = 32

/** The numbers between these two were skipped. */
type Gap = readonly [after: number, before: number]

/** The last sequence number of each producer that repeats sends after a failover. It is in the entry of its message. */
export class ProducerMarks {
  readonly #stored: DefinedMap<number | readonly Gap[]>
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
    return sequence <= this.lastOf(producer)
  }

  /** -1 for an unknown producer. */
  lastOf(producer: string): number {
    const last = this.#changed.get(producer) ?? this.#stored.all.get(producer)
    return typeof last === 'number' ? last : -1
  }

  hasSkipped(producer: string, sequence: number): boolean {
    return this.#gapsOf(producer).some(([after, before]) => after < sequence && sequence < before)
  }

  /** Notes that the sends between two stored ones are not stored. Call it like `set`. */
  skip(producer: string, after: number, before: number): void {
    const gaps: Gap[] = [...this.#gapsOf(producer), [after, before]]
    const [first, second] = gaps
    if (gaps.length > GAPS_MAX && first && second) gaps.splice(0, 2, [first[0], second[1]])
    // this moves them to the end of the stored order
    this.#stored.delete(gapsKeyOf(producer))
    this.#stored.set(gapsKeyOf(producer), gaps)
  }

  /** Call it in the synchronous stretch that stores the message. */
  set(producer: string, sequence: number): void {
    if (this.#changed.set(producer, sequence).size > PRODUCERS_MAX) this.#write()
  }

  delete(producer: string): void {
    this.#changed.delete(producer)
    this.#stored.delete(producer)
    this.#stored.delete(gapsKeyOf(producer))
  }

  #gapsOf(producer: string): readonly Gap[] {
    const gaps = this.#stored.all.get(gapsKeyOf(producer))
    return typeof gaps === 'object' ? gaps : []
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

/** The name of a producer ends with a digit. So programs that know no gaps never read this entry. */
function gapsKeyOf(producer: string): string {
  return `${producer} gaps`
}
