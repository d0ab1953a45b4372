/** Messages with a deduplication key in one part of the log. */
export interface DedupSegment {
  /** Log offsets at which the segment's part of the log begins and ends. */
  readonly from: number
  end: number
  /** Store time of the last message, by the clock of the store. */
  lastMs: number
  readonly hashes: number[]
  /** Log offset of each message, in the same order as the key hashes in `hashes`. */
  readonly offsets: number[]
}

/**
 * Recently used keys and the log offsets of their messages: two numbers per message, in segments
 * that are deleted as a whole. Has no clock and no log: times and offsets are passed to each call.
 * Two keys can have the same hash, so the caller must compare the message.
 */
export class DedupWindow {
  readonly #offsets = new Map<number, number>()
  readonly #closed: DedupSegment[] = []
  #open: DedupSegment

  /** @param from log offset at which the next message is stored */
  constructor(from: number) {
    this.#open = newSegment(from)
  }

  /** Number of keys in memory. */
  get count(): number {
    return this.#offsets.size
  }

  /** The newest segment, to which new keys are added. */
  get open(): Readonly<DedupSegment> {
    return this.#open
  }

  find(hash: number): number | undefined {
    return this.#offsets.get(hash)
  }

  add(hash: number, offset: number, storedMs: number): void {
    const { hashes, offsets } = this.#open
    hashes.push(hash)
    offsets.push(offset)
    this.#open.lastMs = Math.max(this.#open.lastMs, storedMs)
    this.#offsets.set(hash, offset)
  }

  /** Adds a segment that was saved before the last stop. Must be called before newer messages are added. */
  restore(segment: DedupSegment): void {
    for (const [index, hash] of segment.hashes.entries())
      this.#offsets.set(hash, segment.offsets[index] as number)
    this.#closed.push(segment)
    if (this.#open.hashes.length === 0) this.#open = newSegment(segment.end)
  }

  /**
   * Closes the open segment at log offset `end` and begins a new one.
   * @returns the closed segment
   */
  close(end: number, nowMs: number): DedupSegment {
    const closed = this.#open
    closed.end = end
    if (closed.lastMs === 0) closed.lastMs = nowMs
    this.#closed.push(closed)
    this.#open = newSegment(end)
    return closed
  }

  /**
   * Deletes segments that are older than the window, and the oldest ones while there are more than
   * `countMax` keys.
   * @returns the deleted segments
   */
  evict(beforeMs: number, countMax: number): DedupSegment[] {
    const deleted: DedupSegment[] = []
    for (let oldest = this.#closed[0]; oldest; oldest = this.#closed[0]) {
      if (oldest.lastMs >= beforeMs && this.#offsets.size <= countMax) break
      this.#closed.shift()
      this.#drop(oldest)
      deleted.push(oldest)
    }
    return deleted
  }

  #drop({ end, hashes }: DedupSegment): void {
    // Keep a key that was used again after this segment.
    for (const hash of hashes) if ((this.#offsets.get(hash) ?? end) < end) this.#offsets.delete(hash)
  }
}

function newSegment(from: number): DedupSegment {
  return { from, end: from, lastMs: 0, hashes: [], offsets: [] }
}
