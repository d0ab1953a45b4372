import { lowestOf } from '../../../../base/lists.ts'
import { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import { type BridgeParts, DefinitionKind } from '../types/bridge-parts.ts'

const LAST = 'last'

/** The most ranges of uncommitted tickets to remember. Tickets in a forgotten range count as committed. */
const GAPS_MAX = 256

/**
 * Detects timers whose send was never committed. A ticket is the log's end offset before the timer, and the send's
 * journal entry stores the last ticket. If a crash loses that entry, the ticket is above the last stored one, or in the
 * gap before the first ticket after the next takeover.
 */
export class SendTickets {
  readonly #parts: BridgeParts
  /** The last issued ticket, under the key `LAST`, and each range of uncommitted tickets, as end => start. */
  readonly #stored: JournaledMap<number>
  #hasIssued = false

  constructor(parts: BridgeParts) {
    this.#parts = parts
    this.#stored = new JournaledMap(parts.engine, DefinitionKind.TICKET)
  }

  onTakeover(): void {
    this.#hasIssued = false
  }

  issue(): number {
    const ticket = Math.max(this.#parts.store.log.end, this.last + 1)
    if (!this.#hasIssued) this.#endGap(ticket)
    this.#hasIssued = true
    this.#stored.set(LAST, ticket)
    return ticket
  }

  #endGap(ticket: number): void {
    const stored = this.#stored
    const ends = [...stored.all.keys()].filter((key) => key !== LAST).map(Number)
    // Extend an existing range of uncommitted tickets, so that consecutive failed transactions share one.
    const extended = ends.find((end) => end > this.last)
    if (extended !== undefined || ends.length >= GAPS_MAX) stored.delete(String(extended ?? lowestOf(ends)))
    stored.set(String(ticket), this.last)
  }

  /** Marks the tickets issued after `last` as uncommitted. Call it in the turn that has issued them. */
  rollBackTo(last: number): void {
    if (last === this.last) return
    this.#stored.set(LAST, last)
    this.#hasIssued = false
  }

  isCommitted(ticket: number): boolean {
    for (const [after, before] of this.#stored.all)
      if (ticket > before && after !== LAST && ticket < Number(after)) return false
    return ticket <= this.last
  }

  get last(): number {
    return this.#stored.all.get(LAST) ?? -1
  }
}
