import { messageOf } from '../../../base/errors.ts'
import type { Logger, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { Producers } from '../../../broker/topics/producers/producers.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ProducerEpoch } from './transaction-state.ts'

const RETRY_MS = 1000

/** A commit or abort marker, which ends a transaction in one queue. */
export interface Marker extends TopicQueue, ProducerEpoch {
  readonly isCommit: boolean
}

export interface MarkerParts {
  readonly scope: Scope
  readonly log: Logger
  readonly producers: Producers
}

/** Writes the commit and abort markers of decided transactions, and retries until the log has them. */
export class TransactionMarkers {
  readonly #parts: MarkerParts
  /** The markers that must still be written, by producer id. */
  readonly #pending = new Map<number, Marker[]>()
  readonly #attempts = new Map<number, Promise<boolean>>()
  #timer: Timer | undefined

  constructor(parts: MarkerParts) {
    this.#parts = parts
  }

  /** Tries once to write markers, in this turn if their queues' producers are loaded. @returns the unwritten ones */
  async write(markers: readonly Marker[]): Promise<Marker[]> {
    const written = await Promise.all(markers.map((marker) => this.#writeOne(marker)))
    return markers.filter((_, index) => !written[index])
  }

  /** Queues markers for a retry. They must be written before their producer does anything else. */
  addPending(markers: readonly Marker[], delayMs = RETRY_MS): void {
    for (const marker of markers) {
      const owed = this.#pending.get(marker.producerId) ?? []
      this.#pending.set(marker.producerId, owed)
      owed.push(marker)
    }
    if (markers.length === 0) return
    this.#timer ??= this.#parts.scope.after(delayMs, () => {
      this.#timer = undefined
      for (const producerId of [...this.#pending.keys()]) void this.writePending(producerId)
    })
  }

  hasPending(producerId: number): boolean {
    return this.#pending.has(producerId) || this.#attempts.has(producerId)
  }

  /** Writes a producer's pending markers. Resolves to whether the log has them all. */
  writePending(producerId: number): Promise<boolean> {
    const running = this.#attempts.get(producerId)
    const owed = this.#pending.get(producerId)
    if (running || !owed) return running ?? Promise.resolve(true)
    this.#pending.delete(producerId)
    const attempt = this.write(owed).then((missing) => {
      this.#attempts.delete(producerId)
      this.addPending(missing)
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
