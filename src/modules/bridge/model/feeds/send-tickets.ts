import { lowestOf } from '../../../../base/lists.ts'
import { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import { type BridgeParts, DefinitionKind } from '../types/bridge-parts.ts'

const LAST = 'last'

/**
 * The most gaps to remember. Each takeover or run of failed transactions adds one. Forgotten gaps count as committed.
 */
const GAPS_MAX = 256

/**
 * Detects timers whose send was never committed. A ticket is the log's end offset before the timer, and the send's
 * journal entry stores the last ticket. If a crash loses that entry, the ticket is above the last stored one, or in the
 * gap before the first ticket after the next takeover.
 */
export class SendTickets {
  readonly #parts: BridgeParts
  /** The last ticket under `LAST`, and each gap as a pair: the ticket after it maps to the ticket before it. */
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
    // Consecutive failed transactions share one gap.
    const extended = ends.find((end) => end > this.last)
    if (extended !== undefined || ends.length >= GAPS_MAX) stored.delete(String(extended ?? lowestOf(ends)))
    stored.set(String(ticket), this.last)
  }

  /** Voids the tickets issued since `last` had this value. Call it synchronously with issuing them. */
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
