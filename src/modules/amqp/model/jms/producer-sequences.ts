import { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'

export const SEQUENCES_KIND = 40

/** The most producers to remember. Only producers that were never closed accumulate. */
const PRODUCERS_MAX = 100_000
const RECENT_MAX = PRODUCERS_MAX / 10

/** The most ranges of unstored sequence numbers to keep per producer. Beyond it, the oldest ranges are merged. */
const GAPS_MAX = 32

/** A range of sequence numbers that were not stored, excluding both ends. */
type Gap = readonly [after: number, before: number]

/**
 * Deduplicates sends that are repeated after a failover. A producer's last sequence number is stored with its message.
 */
export class ProducerSequences {
  readonly #stored: JournaledMap<number | readonly Gap[]>
  /** The sequence numbers to write with the current journal entry. */
  readonly #changed = new Map<string, number>()
  /**
   * Producers whose place in the eviction order was recently refreshed. Refreshing on each send would double writes.
   */
  readonly #recent = new Set<string>()

  constructor(engine: QueueEngine) {
    this.#stored = new JournaledMap(engine, SEQUENCES_KIND)
    engine.listen({
      sealing: () => this.#write(),
      reset: () => {
        this.#changed.clear()
        this.#recent.clear()
      },
    })
  }

  isDuplicate(producer: string, sequence: number): boolean {
    return sequence <= this.lastOf(producer)
  }

  /** Returns a producer's last stored sequence number, or -1 if the producer is unknown. */
  lastOf(producer: string): number {
    const last = this.#changed.get(producer) ?? this.#stored.all.get(producer)
    return typeof last === 'number' ? last : -1
  }

  hasSkipped(producer: string, sequence: number): boolean {
    return this.#gapsOf(producer).some(([after, before]) => after < sequence && sequence < before)
  }

  /** Records that the sequence numbers between `after` and `before` were not stored. Call it in the storing turn. */
  skip(producer: string, after: number, before: number): void {
    const gaps: Gap[] = [...this.#gapsOf(producer), [after, before]]
    const [first, second] = gaps
    if (gaps.length > GAPS_MAX && first && second) gaps.splice(0, 2, [first[0], second[1]])
    // Delete first, so that the entry moves to the end of the eviction order.
    this.#stored.delete(gapsKeyOf(producer))
    this.#stored.set(gapsKeyOf(producer), gaps)
  }

  /** Records a stored send. Call it synchronously with storing the message. */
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

/** The map key for a producer's unstored sequence ranges. It cannot equal a producer key, which ends with a digit. */
function gapsKeyOf(producer: string): string {
  return `${producer} gaps`
}
