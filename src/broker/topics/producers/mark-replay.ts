import { sequenceAfter } from '../../../protocol/message/producer-mark.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import type { MessageFilter } from '../../../store/read/read-request.ts'
import { MarkReader } from './mark-reader.ts'
import type { MarkedRecords } from './producer-state.ts'

type MutableMarkedRecords = { -readonly [Name in keyof MarkedRecords]: MarkedRecords[Name] }

/** The producer marks that one replay step has read from a queue. */
export interface ReplayedPart {
  readonly runs: readonly MarkedRecords[]
  /** Queue offset at which the next step continues. */
  readonly next: number
  /** Whether the next records must be loaded into memory before the replay can continue. */
  readonly isLoading: boolean
}

/** Collects a queue's producer marks. It acts as a filter that rejects all records, so none is copied or unpacked. */
export class MarkReplay implements MessageFilter {
  readonly #marks = new MarkReader()
  #markedRecords: MutableMarkedRecords[] = []
  #next = 0

  /** Reads the marks of up to a few hundred records from an offset on, as far as the records are in memory. */
  read(reader: MessageReader, queue: ConsumeQueue, queueOffset: number): ReplayedPart {
    this.#markedRecords = []
    this.#next = queueOffset
    // Prefer the log to segments, because compaction drops markers and can drop a producer's last batch.
    const logFrom =
      queueOffset >= queue.decidedEnd ? Math.max(queue.logStart, queue.sealedEnd) : queue.logStart
    const isFromLog = queueOffset >= logFrom
    const request = { queueOffset, countMax: 1, bytesMax: 0, filter: this, isWhole: true, isFromLog }
    const isSealed = !isFromLog && queue.localStart < logFrom
    const status = reader.read(queue, request, isSealed ? logFrom : undefined)
    return { runs: this.#markedRecords, next: reader.nextBeginOffset, isLoading: status === 'loading' }
  }

  mayMatch(): boolean {
    return true
  }

  matchesRecord(source: Buffer, at: number): boolean {
    const { mark, record } = this.#marks
    // The queue entry of a lost record points to the record before it, which must not count twice.
    if (!this.#marks.read(source, at) || record.queueOffset < this.#next) return false
    this.#next = record.queueOffset + record.count
    const last = this.#markedRecords.at(-1)
    if (last && this.#continuesRun(last)) {
      last.count += record.count
      last.restCount -= record.count
    } else {
      const { epoch, kind, producerId, sequence } = mark
      const { count, queueOffset: offset, storeTimestampMs: storedMs } = record
      // A batch that is stored as one record has the mark of its first message.
      const restCount = mark.restCount - (count - 1)
      this.#markedRecords.push({ kind, producerId, epoch, sequence, offset, count, restCount, storedMs })
    }
    return false
  }

  #continuesRun(run: MarkedRecords): boolean {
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
