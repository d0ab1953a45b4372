import { IdBits } from '../model/id-bits.ts'
import type { QueueCursor } from './queue-cursor.ts'

/** Tracks which messages of one list a consumer has not examined yet. */
export class ConsumerScan {
  readonly #cursor: QueueCursor
  #position = 0
  /** Message ids that this consumer has passed but must examine again. Other consumers may have taken them since. */
  readonly #idsToRevisit = new IdBits()
  /** The message group hash of each message id that must be examined again, if it has a group. */
  readonly #groups = new Map<number, number>()

  constructor(cursor: QueueCursor) {
    this.#cursor = cursor
  }

  /** The next id to examine, which may no longer be ready; or `NO_ID`. */
  get head(): number {
    return this.#idsToRevisit.count > 0
      ? this.#idsToRevisit.nextFrom(0)
      : this.#cursor.nextFrom(this.#position)
  }

  revisit(id: number, group = 0): void {
    if (id >= this.#position) return
    this.#idsToRevisit.add(id)
    if (group > 0) this.#groups.set(id, group)
  }

  /** Moves past the next message id. @returns its message group hash if it was queued to be examined again, else 0 */
  advancePast(id: number): number {
    if (!this.#idsToRevisit.delete(id)) {
      this.#position = id + 1
      return 0
    }
    const group = this.#groups.get(id) ?? 0
    this.#groups.delete(id)
    return group
  }
}
