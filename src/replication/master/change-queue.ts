/** Memory that a waiting change uses besides its frame. */
const CHANGE_OVERHEAD_BYTES = 200

interface Change {
  readonly frame: Buffer
  /** The change is sent once the log has been sent up to this offset. */
  readonly after: number
}

/**
 * Holds table changes until one slave has the log that precedes them. Otherwise a lagging slave could have a consumer
 * group's offset, but not the retry messages before that offset.
 */
export class ChangeQueue {
  #changes: Change[] = []
  /** Index of the oldest change. This avoids a slow `shift` of a long array. */
  #first = 0
  #bytes = 0

  /** Memory that the changes use. */
  get bytes(): number {
    return this.#bytes
  }

  /** Log offset at which the oldest change must be sent, before any later part of the log. */
  get nextAfter(): number {
    return this.#changes[this.#first]?.after ?? Number.POSITIVE_INFINITY
  }

  add(frame: Buffer, after: number): void {
    this.#changes.push({ frame, after })
    this.#bytes += frame.length + CHANGE_OVERHEAD_BYTES
  }

  /** Removes and returns the oldest change. There must be one. */
  dequeue(): Buffer {
    const { frame } = this.#changes[this.#first++] as Change
    this.#bytes -= frame.length + CHANGE_OVERHEAD_BYTES
    if (2 * this.#first >= this.#changes.length) {
      this.#changes = this.#changes.slice(this.#first)
      this.#first = 0
    }
    return frame
  }

  clear(): void {
    this.#changes = []
    this.#first = 0
    this.#bytes = 0
  }
}
