import { IdBits } from '../model/id-bits.ts'
import type { QueueCursor } from './queue-cursor.ts'

/** The messages of one list that one consumer has not looked at. */
export class Scan {
  readonly #cursor: QueueCursor
  #position = 0
  /** Ids below the position that need another look. Others may have taken them since. */
  readonly #again = new IdBits()
  /** The groups of those that `repeat` got with one. */
  readonly #groups = new Map<number, number>()

  constructor(cursor: QueueCursor) {
    this.#cursor = cursor
  }

  /** The next id, which may no longer be ready; or `NO_ID`. */
  get head(): number {
    return this.#again.count > 0 ? this.#again.nextFrom(0) : this.#cursor.nextFrom(this.#position)
  }

  repeat(id: number, group = 0): void {
    if (id >= this.#position) return
    this.#again.add(id)
    if (group > 0) this.#groups.set(id, group)
  }

  /** Moves past the head. @returns the group that `repeat` got with it, or 0 */
  pass(id: number): number {
    if (!this.#again.delete(id)) {
      this.#position = id + 1
      return 0
    }
    const group = this.#groups.get(id) ?? 0
    this.#groups.delete(id)
    return group
  }
}
