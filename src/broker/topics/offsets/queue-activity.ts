/** How far a member has got in a queue in which its group has no offset. */
interface ReadPosition {
  /** The member's connection id. */
  readonly puller: number
  /** The member has processed the messages before this offset. */
  done: number
  /** The offset of its last fetch. Clients fetch once ahead, so only the next fetch shows that it has got here. */
  fetched: number
}

/** Counts the read positions of all groups of a broker, for its memory budget. */
export interface PositionCount {
  count: number
  /** Whether the budget has room for another position. */
  hasRoom(): boolean
}

/** A group's latest pulls and commits in the queues of a topic. Used by reports, and not stored. */
export class QueueActivity {
  wasPopped = false
  /** Id of the connection of the last pull, by queue id. */
  readonly #pullConnectionIds: number[] = []
  /** Monotonic time of the last change of the offset, by queue id. */
  readonly #offsetChangedMs: number[] = []
  /** Range of messages that the filter has rejected in the last pull, by queue id. */
  #rejected: Map<number, { from: number; end: number }> | undefined
  #positions: Map<number, ReadPosition> | undefined
  /** Without it, no position is recorded. */
  #allPositions: PositionCount | undefined

  constructor(allPositions?: PositionCount) {
    this.#allPositions = allPositions
  }

  get hasPositions(): boolean {
    return this.#positions !== undefined
  }

  /**
   * Records a fetch from a queue that is assigned to a member, and in which the group has no offset.
   * @param isCertain false if the fetch may be another client's. It then cannot move the position back
   * @returns whether another fetch at the same offset would move the position
   */
  recordPosition(queueId: number, offset: number, isCertain: boolean, monoMs: number): boolean {
    const [puller = -1, known] = [this.pullerOf(queueId), this.#positions?.get(queueId)]
    if (puller < 0) return false
    if (!known) {
      if (!this.#allPositions?.hasRoom()) return false
      this.#allPositions.count++
    }
    if (known?.puller !== puller) {
      this.#positions = (this.#positions ?? new Map()).set(queueId, { puller, done: offset, fetched: offset })
      this.moved(queueId, monoMs)
      return false
    }
    if (offset < known.fetched && !isCertain) return false
    if (offset !== known.done) this.moved(queueId, monoMs)
    known.done = Math.min(known.fetched, offset)
    known.fetched = offset
    return known.done < offset
  }

  /** Returns the offset that the queue's member has reached by its fetches, if `recordPosition` knows it. */
  positionOf(queueId: number): number | undefined {
    const known = this.#positions?.get(queueId)
    return known && known.puller === this.pullerOf(queueId) ? known.done : undefined
  }

  /** Called when the group gets an offset in a queue. */
  forgetPosition(queueId: number): void {
    if (!this.#positions?.delete(queueId)) return
    if (this.#allPositions) this.#allPositions.count--
    if (this.#positions.size === 0) this.#positions = undefined
  }

  /** Called when a member is gone. No message waits for it, because the next one decides anew where to start. */
  forgetPositions(connectionId: number): void {
    for (const [queueId, { puller }] of this.#positions ?? [])
      if (puller === connectionId) this.forgetPosition(queueId)
  }

  /** Called when the group's state in the topic is deleted. A running fetch may still have it, and must add nothing. */
  close(): void {
    for (const queueId of this.#positions?.keys() ?? []) this.forgetPosition(queueId)
    this.#allPositions = undefined
  }

  recordPull(queueId: number, connectionId: number, offset: number): void {
    while (this.#pullConnectionIds.length < queueId) this.#pullConnectionIds.push(-1)
    this.#pullConnectionIds[queueId] = connectionId
    // Forget the rejected range, because the client reads those messages again, perhaps with another filter.
    if (this.#rejected && offset < (this.#rejected.get(queueId)?.end ?? 0)) this.#rejected.delete(queueId)
  }

  /** Forgets which connections have pulled the queues. Called when the queues are reassigned. */
  forgetPullers(): void {
    this.#pullConnectionIds.length = 0
  }

  /** Returns the connection of the last pull. Undefined or negative if there was none. */
  pullerOf(queueId: number): number | undefined {
    return this.#pullConnectionIds[queueId]
  }

  moved(queueId: number, monoMs: number): void {
    while (this.#offsetChangedMs.length < queueId) this.#offsetChangedMs.push(Number.NEGATIVE_INFINITY)
    this.#offsetChangedMs[queueId] = monoMs
  }

  /** Returns the time since the group's offset last changed. Infinite if it has not changed since startup. */
  msSinceOffsetChange(queueId: number, monoMs: number): number {
    return monoMs - (this.#offsetChangedMs[queueId] ?? Number.NEGATIVE_INFINITY)
  }

  /** Records that a pull has found no match from its offset up to `end`. */
  recordRejected(queueId: number, from: number, end: number): void {
    this.#rejected ??= new Map()
    const range = this.#rejected.get(queueId)
    if (!range) this.#rejected.set(queueId, { from, end })
    else {
      // Extend an adjacent range, because the client may not have committed its previous pull yet.
      if (from > range.end) range.from = from
      range.end = end
    }
  }

  /** Advances an offset past the messages that the group's filter has rejected, if it is among them. */
  afterRejected(queueId: number, offset: number): number {
    const range = this.#rejected?.get(queueId)
    return range && offset >= range.from ? Math.max(range.end, offset) : offset
  }
}
