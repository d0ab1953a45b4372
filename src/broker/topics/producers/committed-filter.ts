import type { MessageFilter, ReadBudget, ReadRequest } from '../../../store/read/read-request.ts'
import type { AbortedRanges } from './aborted-ranges.ts'
import type { MarkReader } from './mark-reader.ts'

/** Wraps the filter of a read so that transaction markers and aborted records are skipped too. */
export class CommittedFilter implements MessageFilter, ReadBudget {
  readonly #request: ReadRequest
  readonly #aborted: AbortedRanges
  readonly #marks: MarkReader

  constructor(request: ReadRequest, aborted: AbortedRanges, marks: MarkReader) {
    this.#request = request
    this.#aborted = aborted
    this.#marks = marks
  }

  mayMatch(tagsCode: number): boolean {
    return this.#request.filter?.mayMatch(tagsCode) ?? true
  }

  isSpent(): boolean {
    const { budget, filter } = this.#request
    return filter?.matchesRecord !== undefined && budget?.isSpent(filter) === true
  }

  matches(_filter: MessageFilter, source: Buffer, at: number, end: number): boolean {
    return this.matchesRecord(source, at, end)
  }

  matchesRecord(source: Buffer, at: number, end: number): boolean {
    if (this.#marks.read(source, at) && this.#isSkipped()) return false
    const { budget, filter } = this.#request
    if (!filter?.matchesRecord) return true
    return budget ? budget.matches(filter, source, at, end) : filter.matchesRecord(source, at, end)
  }

  #isSkipped(): boolean {
    const { mark, record } = this.#marks
    if (mark.kind === 'transactional') return this.#aborted.has(mark.producerId, record.queueOffset)
    return mark.isMarker
  }
}
