import { highestOf } from '../../../base/lists.ts'
import type { OffsetExtensions } from '../../../protocol/body/consumer-offsets-body.ts'

/** Maximum number of reset counts. A limit is needed because counts outlive their groups and topics. */
const COUNTS_MAX = 1000

/**
 * A counter per `topic@group` that grows when an admin resets or deletes the offsets. It shows whether a commit at a
 * slave predates the reset. If there are too many counters, all get the highest value: commits pending at slaves are
 * then lost, and their messages are delivered again.
 */
export class ResetCounts {
  #counts = new Map<string, number>()
  #countFloor = 0

  of(key: string): number {
    const at = key.indexOf('@')
    const keys = [key, key.slice(0, at + 1), key.slice(at)]
    return highestOf(
      keys.map((each) => this.#counts.get(each) ?? 0),
      this.#countFloor,
    )
  }

  /**
   * Counts the deletion of a topic or group for all its offsets, also for those that only a slave has.
   * @param key `topic@` or `@group`
   */
  addForAll(key: string): number {
    return this.add(key, highestOf(this.#counts.values(), this.#countFloor) + 1)
  }

  /**
   * Increments the reset count of a `topic@group`.
   * @param count the new number, if it comes from the journal
   */
  add(key: string, count = this.of(key) + 1): number {
    if (count > this.of(key)) this.#counts.set(key, count)
    if (this.#counts.size > COUNTS_MAX) {
      this.#countFloor = highestOf(this.#counts.values())
      this.#counts.clear()
    }
    return count
  }

  get fields(): Pick<OffsetExtensions, 'resetCounts' | 'resetCountMin'> {
    return { resetCounts: new Map(this.#counts), resetCountMin: this.#countFloor }
  }

  load({ resetCountMin, resetCounts }: OffsetExtensions): void {
    this.#counts = new Map(resetCounts)
    this.#countFloor = resetCountMin
  }
}
