/** What has last happened in the queues of a group in a topic. Reports read it. It is not stored. */
export class QueueActivity {
  wasPopped = false
  /** Id of the connection of the last pull, by queue id. */
  readonly #pullers: number[] = []
  /** Monotonic time of the last change of the offset, by queue id. */
  readonly #movedMs: number[] = []
  /** Range of messages that the filter has rejected in the last pull, by queue id. */
  #rejected: Map<number, { from: number; end: number }> | undefined

  pulled(queueId: number, connectionId: number, offset: number): void {
    while (this.#pullers.length < queueId) this.#pullers.push(-1)
    this.#pullers[queueId] = connectionId
    // these messages are read again, perhaps with another filter
    if (this.#rejected && offset < (this.#rejected.get(queueId)?.end ?? 0)) this.#rejected.delete(queueId)
  }

  /** Called when the queues are reassigned. */
  forgetPullers(): void {
    this.#pullers.length = 0
  }

  /** Returns the connection of the last pull. Undefined or negative if there was none. */
  pullerOf(queueId: number): number | undefined {
    return this.#pullers[queueId]
  }

  moved(queueId: number, monoMs: number): void {
    while (this.#movedMs.length < queueId) this.#movedMs.push(Number.NEGATIVE_INFINITY)
    this.#movedMs[queueId] = monoMs
  }

  /** Returns the time since the offset has changed. Infinite if it has not since the start. */
  unmovedMs(queueId: number, monoMs: number): number {
    return monoMs - (this.#movedMs[queueId] ?? Number.NEGATIVE_INFINITY)
  }

  /** Records that a pull has found no match from its offset up to `end`. */
  rejected(queueId: number, from: number, end: number): void {
    this.#rejected ??= new Map()
    const range = this.#rejected.get(queueId)
    if (!range) this.#rejected.set(queueId, { from, end })
    else {
      // the client may not have committed the range of its previous pull yet
      if (from > range.end) range.from = from
      range.end = end
    }
  }

  /** Returns the end of the rejected messages from an offset on, or that offset. */
  afterRejected(queueId: number, offset: number): number {
    const range = this.#rejected?.get(queueId)
    return range && offset >= range.from ? Math.max(range.end, offset) : offset
  }
}
