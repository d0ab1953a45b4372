import { type ComparedLog, DIGEST_BYTES_MAX, RECORD_SPAN_BYTES_MAX } from './compared-log.ts'
import { firstConflict, SEARCH_BYTES_MAX, type Span } from './record-checksums.ts'

/** The pause between two comparisons of a log with another replica's. */
export const COMPARE_INTERVAL_MS = 10_000

/** The last records within this size are compared first. */
const TAIL_BYTES = 1024

/** Longer log spans are compared by checksum first, because their last record can be expensive to read. */
const LONG_SPAN_BYTES = 256 * 1024

/** How often one comparison may split a span at a range without checksums. The rest waits for the next run. */
const SPLITS_PER_RUN = 16

/**
 * Compares this log's confirmed part with another replica's, while both stay open. A binary search over digests locates
 * a difference. Only two different intact records prove divergence; anything else is damage.
 */
export class LogComparison {
  /** Whether the last records that both logs have are the same. Known early, even for long logs. */
  isTailSame = false
  /** Log offset up to which the last complete comparison ran; -1 before the first. */
  comparedEnd = -1
  /** Offset of the first local record that differs from the other log. */
  divergedAt: number | undefined
  readonly #localLog: ComparedLog
  readonly #otherLog: ComparedLog
  /** The log spans for which one of the two logs had no checksum. Each run tries them again. */
  #uncomparedSpans: readonly Span[] = []
  #splitsLeft = 0

  constructor({ other, own }: { readonly own: ComparedLog; readonly other: ComparedLog }) {
    this.#localLog = own
    this.#otherLog = other
  }

  /** Whether another comparison could find anything new, given this log's confirmed end. */
  isDue(confirmedEnd: number): boolean {
    return (
      this.divergedAt === undefined && (this.comparedEnd < confirmedEnd || this.#uncomparedSpans.length > 0)
    )
  }

  /**
   * Compares the spans that earlier calls have not. Calls must not overlap.
   * @throws disk and network errors
   */
  async run(): Promise<void> {
    const [own, other] = await Promise.all([this.#localLog.span(), this.#otherLog.span()])
    const [from, end] = [Math.max(own.from, other.from), Math.min(own.end, other.end)]
    const inTail = await this.#conflictInTail({ from: Math.max(from, this.comparedEnd), end })
    this.isTailSame = inTail === undefined
    const unknown: Span[] = []
    this.#splitsLeft = SPLITS_PER_RUN
    for (const span of [...this.#uncomparedSpans, { from: this.comparedEnd, end }])
      for (let at = Math.max(span.from, from); at < span.end; at += DIGEST_BYTES_MAX)
        this.divergedAt ??= await this.#search(
          { from: at, end: Math.min(at + DIGEST_BYTES_MAX, span.end) },
          unknown,
        )
    this.divergedAt ??= inTail
    this.#uncomparedSpans = unknown
    this.comparedEnd = end
  }

  /** Compares the last records. Tries digests first, because reading whole records blocks the event loop. */
  async #conflictInTail({ end, from }: Span): Promise<number | undefined> {
    if (end - from > LONG_SPAN_BYTES) {
      const records = { from: Math.max(from, end - TAIL_BYTES - SEARCH_BYTES_MAX), end }
      const [own, other] = await Promise.all([this.#localLog.digest(records), this.#otherLog.digest(records)])
      if (typeof own === 'number' && own === other) return undefined
    }
    return this.#conflictIn({ from: Math.max(from, end - TAIL_BYTES), end })
  }

  /** Searches a log span for differing records, and returns the offset of the first one. */
  async #search(span: Span, unknown: Span[]): Promise<number | undefined> {
    const { end, from } = span
    if (from >= end) return undefined
    const [own, other] = await Promise.all([this.#localLog.digest(span), this.#otherLog.digest(span)])
    if (typeof own === 'number' && own === other) return undefined
    const gap = [own, other].find((digest) => typeof digest === 'object')
    if (gap && from <= gap.from && gap.from < gap.end && gap.end <= end) {
      if (end - gap.end > RECORD_SPAN_BYTES_MAX && this.#splitsLeft-- <= 0)
        return this.#searchGap(span, unknown)
      return (
        (await this.#search({ from, end: gap.from }, unknown)) ??
        (await this.#searchGap(gap, unknown)) ??
        this.#search({ from: gap.end, end }, unknown)
      )
    }
    if (end - from <= RECORD_SPAN_BYTES_MAX) return this.#conflictIn(span)
    const isKnown = typeof own === 'number' && typeof other === 'number'
    return isKnown ? this.#searchHalves(span, unknown) : this.#searchGap(span, unknown)
  }

  /** Compares a span that has no checksums. Of a long span only the last records, which show a lasting divergence. */
  async #searchGap(span: Span, unknown: Span[]): Promise<number | undefined> {
    const { end, from } = span
    const isShort = end - from <= RECORD_SPAN_BYTES_MAX
    const conflict = await this.#conflictIn(isShort ? span : { from: end - TAIL_BYTES, end })
    if (conflict === undefined) unknown.push(span)
    return isShort || conflict === undefined ? conflict : this.#searchHalves(span, unknown)
  }

  async #searchHalves({ end, from }: Span, unknown: Span[]): Promise<number | undefined> {
    const middle = Math.floor((from + end) / 2)
    return (
      (await this.#search({ from, end: middle }, unknown)) ?? this.#search({ from: middle, end }, unknown)
    )
  }

  async #conflictIn(span: Span): Promise<number | undefined> {
    if (span.from >= span.end) return undefined
    return firstConflict(...(await Promise.all([this.#localLog.marks(span), this.#otherLog.marks(span)])))
  }
}
