import { lowestOf } from '../../../../base/lists.ts'
import { DefinedMap } from '../../../../broker/queues/defined-map.ts'
import { type BridgeParts, DefinitionKind } from '../types/bridge-parts.ts'

const LAST = 'last'

/** A term or a series of failed transactions leaves a gap. The tickets of a forgotten one count as committed. */
const GAPS_MAX = 256

/**
 * Ties timers to the journal. A ticket is the end of the log before its timer, and the entry of the send has the last ticket.
 * So a timer whose entry was lost in a crash has a ticket after the last one, or in the gap before the first of a later term.
 */
export class SendTickets {
  readonly #parts: BridgeParts
  /** `LAST`, and the ticket before each gap by the ticket after it. */
  readonly #stored: DefinedMap<number>
  #hasIssued = false

  constructor(parts: BridgeParts) {
    this.#parts = parts
    this.#stored = new DefinedMap(parts.engine, DefinitionKind.TICKET)
  }

  beginTerm(): void {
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
    // transactions that fail in a row share one gap
    const extended = ends.find((end) => end > this.last)
    if (extended !== undefined || ends.length >= GAPS_MAX) stored.delete(String(extended ?? lowestOf(ends)))
    stored.set(String(ticket), this.last)
  }

  /** Voids the tickets that were issued since `last` had this value, in the same synchronous stretch. */
  takeBack(last: number): void {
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
