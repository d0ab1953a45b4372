/**
 * End offsets of received frames that are not yet reported to the master. Like RocketMQ slaves, this slave reports only
 * whole frames.
 */
export class FrameEnds {
  /** The frames' end offsets, ascending. */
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
