import { sequenceAfter } from '../../../protocol/message/producer-mark.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import type { MessageFilter } from '../../../store/read/read-request.ts'
import { MarkReader } from './mark-reader.ts'
import type { MarkedRun } from './producer-state.ts'

type GrowingRun = { -readonly [Name in keyof MarkedRun]: MarkedRun[Name] }

/** The marks of the next part of a queue. */
export interface ReplayedPart {
  readonly runs: readonly MarkedRun[]
  /** Offset after the part. */
  readonly next: number
  /** Whether the reader must `load` before it can continue. */
  readonly isLoading: boolean
}

/** Finds the marks in a queue. It is a filter that rejects everything, so that no record is copied or unpacked. */
export class MarkReplay implements MessageFilter {
  readonly #marks = new MarkReader()
  #runs: GrowingRun[] = []
  #next = 0

  /** Reads the records that are in memory from an offset on, up to some hundred. */
  read(reader: MessageReader, queue: ConsumeQueue, queueOffset: number): ReplayedPart {
    this.#runs = []
    this.#next = queueOffset
    // compaction drops markers, and can drop the last batch of a producer
    const logFrom =
      queueOffset >= queue.decidedEnd ? Math.max(queue.logStart, queue.sealedEnd) : queue.logStart
    const isFromLog = queueOffset >= logFrom
    const request = { queueOffset, countMax: 1, bytesMax: 0, filter: this, isWhole: true, isFromLog }
    const isSealed = !isFromLog && queue.localStart < logFrom
    const status = reader.read(queue, request, isSealed ? logFrom : undefined)
    return { runs: this.#runs, next: reader.nextBeginOffset, isLoading: status === 'loading' }
  }

  mayMatch(): boolean {
    return true
  }

  matchesRecord(source: Buffer, at: number): boolean {
    const { mark, record } = this.#marks
    // the entries of lost records repeat the record before them
    if (!this.#marks.read(source, at) || record.queueOffset < this.#next) return false
    this.#next = record.queueOffset + record.count
    const last = this.#runs.at(-1)
    if (last && this.#continues(last)) {
      last.count += record.count
      last.restCount -= record.count
    } else {
      const { epoch, kind, producerId, sequence } = mark
      const { count, queueOffset: offset, storeTimestampMs: storedMs } = record
      // a whole batch has the mark of its first message
      const restCount = mark.restCount - (count - 1)
      this.#runs.push({ kind, producerId, epoch, sequence, offset, count, restCount, storedMs })
    }
    return false
  }

  #continues(run: MarkedRun): boolean {
    const { mark, record } = this.#marks
    return (
      run.restCount === mark.restCount + 1 &&
      run.offset + run.count === record.queueOffset &&
      run.storedMs === record.storeTimestampMs &&
      run.producerId === mark.producerId &&
      run.epoch === mark.epoch &&
      run.kind === mark.kind &&
      sequenceAfter(run.sequence, run.count) === mark.sequence
    )
  }
}
