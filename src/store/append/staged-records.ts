import { ByteView } from '../../protocol/bytes/byte-view.ts'
import { BLANK_BYTES, renewCrc, setRecordPosition } from '../../protocol/message/record-draft.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { TailMemory } from '../commit-log/tail-memory.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { IndexService } from '../index/index-service.ts'
import type { MessageDraft } from './message-draft.ts'
import { PendingAppends } from './pending-appends.ts'

/** The target queue and the size of a batch that is about to be staged. */
export interface StagedSize {
  readonly queue: ConsumeQueue
  readonly count: number
  /** Upper limit for the total size of the batch's records. */
  readonly bytesMax: number
}

/**
 * Messages for one queue that are encoded outside the log, over several turns of the event loop. They
 * then enter the log in one short step, so that a large batch is stored completely or not at all.
 */
export class StagedRecords {
  readonly queue: ConsumeQueue
  /** The pending entries of the staged records. Their offsets are relative to 0 until `moveTo`. */
  readonly entries = new PendingAppends()
  bytes = 0
  readonly #memory: TailMemory
  readonly #index: IndexService | undefined
  readonly #buffer: Buffer
  readonly #hasCrc: boolean
  #ownsBuffer = true

  constructor(parts: StagedSize & { memory: TailMemory; index: IndexService | undefined; hasCrc: boolean }) {
    this.entries.reserveMany(parts.count)
    this.#index = parts.index
    this.queue = parts.queue
    this.#memory = parts.memory
    this.#buffer = parts.memory.lend(parts.bytesMax + BLANK_BYTES)
    this.#hasCrc = parts.hasCrc
  }

  add(draft: MessageDraft): void {
    const at = this.bytes
    draft.queueId = this.queue.queueId
    draft.hasCrc = this.#hasCrc
    this.bytes = draft.put(this.#buffer, at, at)
    this.entries.add(draft, this.bytes, this.bytes - at)
    this.#index?.prepare(draft.keys)
  }

  /**
   * Appends the records to the log, after the last message of the queue.
   * @returns their log offsets
   * @throws as `CommitLog.reserve`
   */
  moveTo(log: CommitLog, storeMs: number): number[] {
    const buffer = this.#buffer
    const base = log.adopt(buffer, this.bytes)
    this.#ownsBuffer = false
    const view = new ByteView().of(buffer)
    const { count, ends, queueOffsets, storedMs } = this.entries
    const { nextOffset } = this.queue
    const offsets = new Array<number>(count)
    for (let index = 0, at = 0; index < count; index++) {
      const end = ends[index] as number
      setRecordPosition(view, at, nextOffset + index, base + at, storeMs)
      if (this.#hasCrc) renewCrc(buffer, at, end)
      offsets[index] = base + at
      ends[index] = base + end
      queueOffsets[index] = nextOffset + index
      at = end
    }
    storedMs.fill(storeMs)
    return offsets
  }

  /** Returns the buffer to the pool, unless `moveTo` has handed it to the log. */
  release(): void {
    if (this.#ownsBuffer) this.#memory.takeBack(this.#buffer)
    this.#ownsBuffer = false
  }
}
