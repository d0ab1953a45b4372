/**
 * Tracks one delay level's queue: the entry to copy next, and the offset below which all entries are delivered. Copy
 * results arrive in order, possibly after the entries have expired. Only bookkeeping; `DelayLevelQueue` does the I/O.
 */
export class DelayProgress {
  #next: number
  #delivered: number
  /** Entries that were skipped while copies of earlier ones were pending. */
  readonly #skipped = new Set<number>()

  /** @param next queue offset of the first entry to deliver */
  constructor(next: number) {
    this.#next = next
    this.#delivered = next
  }

  /** Queue offset of the next entry to copy to its real topic. */
  get next(): number {
    return this.#next
  }

  /** All entries below this one were delivered or skipped. */
  get delivered(): number {
    return this.#delivered
  }

  /** Number of queue entries from the first undelivered one up to the next one to copy. */
  get undeliveredCount(): number {
    return this.#next - this.#delivered
  }

  /** Records that the copy of this entry has begun. */
  copied(offset: number): void {
    this.#next = offset + 1
  }

  /** Records that the copy of this entry is stored, so the entry is delivered. */
  stored(offset: number): void {
    this.#delivered = Math.max(this.#delivered, offset + 1)
    while (this.#skipped.delete(this.#delivered)) this.#delivered++
  }

  /** Called when the copy was refused. All later copies are refused too, so copying resumes at this entry. */
  refused(offset: number): void {
    this.#next = Math.max(Math.min(this.#next, offset), this.#delivered)
    for (const skipped of this.#skipped) if (skipped > offset) this.#skipped.delete(skipped)
  }

  /**
   * Skips an entry that can never be delivered.
   * @returns whether `delivered` has changed
   */
  skip(offset: number): boolean {
    if (this.#delivered === offset) return this.skipTo(offset + 1)
    this.#skipped.add(offset)
    this.#next = offset + 1
    return false
  }

  /**
   * Skips all entries below `offset`, which no longer exist.
   * @returns whether `delivered` has changed
   */
  skipTo(offset: number): boolean {
    this.#next = offset
    if (this.#delivered >= offset) return false
    this.#delivered = offset
    return true
  }
}
