import { type ComparedLog, DIGEST_BYTES_MAX, MARKS_BYTES_MAX } from './compared-log.ts'
import { firstConflict, SEARCH_BYTES_MAX, type Span } from './record-marks.ts'

/** Pause between two runs of a comparison. */
export const COMPARE_MS = 10_000

/** The last records within this size are compared first. */
const TAIL_BYTES = 1024

/** A longer span can end with a record that is expensive to read. */
const LONG_BYTES = 256 * 1024

/** Each split at a gap costs another digest of the rest. After so many, the rest waits for the next run. */
const SPLITS_PER_RUN = 16

/**
 * Compares the confirmed part of this log with that of one other replica, as long as both stay open. Digests lead
 * to the place of a difference. Only two intact records there prove a divergence: anything else is damage.
 */
export class LogComparison {
  /** Whether the last records that both logs have are the same. Known soon, however long the logs are. */
  isTailSame = false
  /** End of the common span at the last complete run; -1 before the first. */
  comparedEnd = -1
  /** Offset of the first own record that the other log contradicts. */
  divergedAt: number | undefined
  readonly #own: ComparedLog
  readonly #other: ComparedLog
  /** Spans for which a log had no digest. Each run tries them again. */
  #unknown: readonly Span[] = []
  #splitsLeft = 0

  constructor({ other, own }: { readonly own: ComparedLog; readonly other: ComparedLog }) {
    this.#own = own
    this.#other = other
  }

  /** Whether a run could tell more, if this log is confirmed up to an offset. */
  isDue(confirmedEnd: number): boolean {
    return this.divergedAt === undefined && (this.comparedEnd < confirmedEnd || this.#unknown.length > 0)
  }

  /**
   * Compares what earlier runs have not. Only one may be under way.
   * @throws see `ComparedLog`
   */
  async run(): Promise<void> {
    const [own, other] = await Promise.all([this.#own.span(), this.#other.span()])
    const [from, end] = [Math.max(own.from, other.from), Math.min(own.end, other.end)]
    const inTail = await this.#conflictInTail({ from: Math.max(from, this.comparedEnd), end })
    this.isTailSame = inTail === undefined
    const unknown: Span[] = []
    this.#splitsLeft = SPLITS_PER_RUN
    for (const span of [...this.#unknown, { from: this.comparedEnd, end }])
      for (let at = Math.max(span.from, from); at < span.end; at += DIGEST_BYTES_MAX)
        this.divergedAt ??= await this.#search(
          { from: at, end: Math.min(at + DIGEST_BYTES_MAX, span.end) },
          unknown,
        )
    this.divergedAt ??= inTail
    this.#unknown = unknown
    this.comparedEnd = end
  }

  /** Marks read whole records, and block the event loop meanwhile. Equal digests of these records save that. */
  async #conflictInTail({ end, from }: Span): Promise<number | undefined> {
    if (end - from > LONG_BYTES) {
      const records = { from: Math.max(from, end - TAIL_BYTES - SEARCH_BYTES_MAX), end }
      const [own, other] = await Promise.all([this.#own.digest(records), this.#other.digest(records)])
      if (typeof own === 'number' && own === other) return undefined
    }
    return this.#conflictIn({ from: Math.max(from, end - TAIL_BYTES), end })
  }

  /** @returns the offset of the first conflict */
  async #search(span: Span, unknown: Span[]): Promise<number | undefined> {
    const { end, from } = span
    if (from >= end) return undefined
    const [own, other] = await Promise.all([this.#own.digest(span), this.#other.digest(span)])
    if (typeof own === 'number' && own === other) return undefined
    const gap = [own, other].find((digest) => typeof digest === 'object')
    if (gap && from <= gap.from && gap.from < gap.end && gap.end <= end) {
      if (end - gap.end > MARKS_BYTES_MAX && this.#splitsLeft-- <= 0) return this.#searchGap(span, unknown)
      return (
        (await this.#search({ from, end: gap.from }, unknown)) ??
        (await this.#searchGap(gap, unknown)) ??
        this.#search({ from: gap.end, end }, unknown)
      )
    }
    if (end - from <= MARKS_BYTES_MAX) return this.#conflictIn(span)
    const isKnown = typeof own === 'number' && typeof other === 'number'
    return isKnown ? this.#searchHalves(span, unknown) : this.#searchGap(span, unknown)
  }

  /** Without digests, the last records of a long span still show a divergence that has lasted. */
  async #searchGap(span: Span, unknown: Span[]): Promise<number | undefined> {
    const { end, from } = span
    const isShort = end - from <= MARKS_BYTES_MAX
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
    return firstConflict(...(await Promise.all([this.#own.marks(span), this.#other.marks(span)])))
  }
}
