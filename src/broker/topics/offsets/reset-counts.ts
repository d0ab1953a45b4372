import { highestOf } from '../../../base/lists.ts'
import type { OwnOffsets } from '../../../protocol/body/consumer-offsets-body.ts'

/** Maximum number of counts. They outlive their groups and topics. */
const COUNTS_MAX = 1000

/**
 * A number for each `topic@group` that grows when an admin resets or deletes its offsets. It tells whether
 * a commit at a slave is older than that. When there are too many, all get the highest one: commits that
 * wait at a slave at that moment are lost, and their messages come again.
 */
export class ResetCounts {
  #counts = new Map<string, number>()
  #min = 0

  of(key: string): number {
    const at = key.indexOf('@')
    const keys = [key, key.slice(0, at + 1), key.slice(at)]
    return highestOf(
      keys.map((each) => this.#counts.get(each) ?? 0),
      this.#min,
    )
  }

  /**
   * Counts the deletion of a topic or group for all its offsets, also for those that only a slave has.
   * @param key `topic@` or `@group`
   */
  addForAll(key: string): number {
    return this.add(key, highestOf(this.#counts.values(), this.#min) + 1)
  }

  /**
   * Counts a reset.
   * @param count the new number, if it comes from the journal
   */
  add(key: string, count = this.of(key) + 1): number {
    if (count > this.of(key)) this.#counts.set(key, count)
    if (this.#counts.size > COUNTS_MAX) {
      this.#min = highestOf(this.#counts.values())
      this.#counts.clear()
    }
    return count
  }

  get fields(): Pick<OwnOffsets, 'resetCounts' | 'resetCountMin'> {
    return { resetCounts: new Map(this.#counts), resetCountMin: this.#min }
  }

  load({ resetCountMin, resetCounts }: OwnOffsets): void {
    this.#counts = new Map(resetCounts)
    this.#min = resetCountMin
  }
}
