/**
 * Ends of the frames that were received and not reported to the master yet. As RocketMQ slaves,
 * this one reports whole frames only.
 */
export class FrameEnds {
  /** Ascending. */
  readonly #ends: number[] = []

  add(end: number): void {
    this.#ends.push(end)
  }

  /**
   * Removes the frames that this machine has stored.
   * @returns the end of the last of them; undefined if there is none
   */
  takeUpTo(storedEnd: number): number | undefined {
    let count = 0
    while ((this.#ends[count] ?? Number.POSITIVE_INFINITY) <= storedEnd) count++
    return count === 0 ? undefined : this.#ends.splice(0, count).at(-1)
  }
}
