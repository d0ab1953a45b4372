import { MqError } from '../../base/errors.ts'
import { lowestOf } from '../../base/lists.ts'
import type { WorkSlices } from '../../base/work-slices.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import {
  emptyPart,
  type RecordPage,
  type RecordPart,
  type RecordSource,
} from '../../store/copy/record-source.ts'
import type { QueueRange } from '../../store/segments/run.ts'
import { mergedRecords } from './merged-records.ts'

type Reader = RecordSource['read']

/** Reads one compacted queue from one or more replicas side by side. */
export class CompactedReads {
  readonly #readers: readonly Reader[]
  readonly #slices: WorkSlices
  /** The unused rest of each replica's last page. */
  readonly #pages = new Map<Reader, RecordPage>()

  constructor(readers: readonly Reader[], slices: WorkSlices) {
    this.#readers = readers
    this.#slices = slices
  }

  /**
   * @param range must begin at the `next` of the previous result
   * @throws MqError busy if a replica has rewritten the queue meanwhile; the errors of `RecordSource`
   */
  async read(range: QueueRange): Promise<RecordPart> {
    for (const reader of this.#readers) await this.#load(reader, range)
    const pages = [...this.#pages.values()]
    const end = lowestOf([range.end, ...pages.map(({ next }) => next)])
    const copies: Buffer[] = []
    let next = end
    const kind = pages.some((page) => page.kind === 'records') ? 'records' : 'undecided'
    for (const [reader, page] of this.#pages) {
      if (page.kind !== kind) continue
      let usedBytes = 0
      for (const { bytes, count, queueOffset } of recordsIn(page.records)) {
        if (queueOffset >= end) break
        usedBytes += bytes
        // Skip past the whole batch, because another replica's page can end inside it.
        next = Math.max(next, queueOffset + count)
      }
      copies.push(page.records.subarray(0, usedBytes))
      this.#pages.set(reader, { ...page, records: page.records.subarray(usedBytes) })
    }
    if (copies.length > 0) return { kind, next, records: await mergedRecords(copies, this.#slices) }
    return emptyPart(pages.some(({ kind }) => kind === 'expired') ? 'expired' : 'missing', end)
  }

  async #load(reader: Reader, range: QueueRange): Promise<void> {
    const last = this.#pages.get(reader)
    // Keep the loaded page, unless it has open transactions, which stay unread if another replica has their outcome.
    if (last && last.next > range.from && last.kind !== 'undecided') return
    const page = await reader(range)
    if (last && page.version !== last.version)
      throw new MqError(
        'busy',
        `the source of the compacted topic ${range.topic} has changed during its copy`,
      )
    this.#pages.set(reader, page)
  }
}
