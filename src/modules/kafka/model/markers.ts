import { messageOf } from '../../../base/errors.ts'
import type { Logger, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { Producers } from '../../../broker/topics/producers/producers.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ProducerEpoch } from './transaction-state.ts'

const RETRY_MS = 1000

/** Ends a transaction in one queue. */
export interface Marker extends TopicQueue, ProducerEpoch {
  readonly isCommit: boolean
}

export interface MarkerParts {
  readonly scope: Scope
  readonly log: Logger
  readonly producers: Producers
}

/** Writes the markers of decided transactions, and repeats that until the log has them. */
export class Markers {
  readonly #parts: MarkerParts
  /** By producer id. */
  readonly #owed = new Map<number, Marker[]>()
  readonly #attempts = new Map<number, Promise<boolean>>()
  #timer: Timer | undefined

  constructor(parts: MarkerParts) {
    this.#parts = parts
  }

  /** Makes one attempt, in this turn for the queues whose producers are known. Returns those that the log does not have. */
  async write(markers: readonly Marker[]): Promise<Marker[]> {
    const written = await Promise.all(markers.map((marker) => this.#writeOne(marker)))
    return markers.filter((_, index) => !written[index])
  }

  /** Notes markers that must be written before their producer does anything else. */
  owe(markers: readonly Marker[], delayMs = RETRY_MS): void {
    for (const marker of markers) {
      const owed = this.#owed.get(marker.producerId) ?? []
      this.#owed.set(marker.producerId, owed)
      owed.push(marker)
    }
    if (markers.length === 0) return
    this.#timer ??= this.#parts.scope.after(delayMs, () => {
      this.#timer = undefined
      for (const producerId of [...this.#owed.keys()]) void this.settle(producerId)
    })
  }

  isOwed(producerId: number): boolean {
    return this.#owed.has(producerId) || this.#attempts.has(producerId)
  }

  /** Writes what is owed for a producer. Resolves to whether the log has it all. */
  settle(producerId: number): Promise<boolean> {
    const running = this.#attempts.get(producerId)
    const owed = this.#owed.get(producerId)
    if (running || !owed) return running ?? Promise.resolve(true)
    this.#owed.delete(producerId)
    const attempt = this.write(owed).then((missing) => {
      this.#attempts.delete(producerId)
      this.owe(missing)
      return missing.length === 0
    })
    this.#attempts.set(producerId, attempt)
    return attempt
  }

  async #writeOne(marker: Marker): Promise<boolean> {
    try {
      return (await this.#parts.producers.writeMarkers([marker], marker)) !== 'notWritable'
    } catch (error) {
      const { queueId, topic } = marker
      this.#parts.log.warn(
        { topic, queueId, error: messageOf(error) },
        'could not end a transaction in a queue; retrying',
      )
      return false
    }
  }
}
