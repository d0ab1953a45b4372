import { MqError } from '../../../base/errors.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { CompactionRound } from '../../../store/retention/keeper.ts'
import { RUN_BYTES, SPACE_FACTOR } from '../../../store/segments/segment-format.ts'
import type { SegmentWriter } from '../../../store/segments/segment-writer.ts'
import { roomOf } from './compaction-rules.ts'

/** A commit is due at this size. It is a little less than one file, and bounds the extra space of a compaction. */
const COMMIT_BYTES = 56 * 1024 * 1024

/** Share of the free space that one round may take. */
const GROWTH_PART = 1 / 8

/** Collects the runs of many queues in shared files. Use it in `Segments.exclusive`, and call `discard` at the end. */
export class SegmentOutput {
  /** Committed along with the runs. */
  readonly starts: (TopicQueue & { readonly offset: number })[] = []
  /** Each returns whether the runs of a queue may still be committed. */
  readonly conditions = new Set<() => boolean>()
  writer: SegmentWriter
  hasCommitted = false
  readonly #store: MessageStore
  readonly #options: { readonly logEnd: number; readonly label: string }
  readonly #firstRoomBytes: number
  #roomBytes: number
  #bytes = 0

  /**
   * Waits until no crash or leader change can take back the present log and tables.
   * @throws MqError busy
   */
  static async open(store: MessageStore, round: CompactionRound, label: string): Promise<SegmentOutput> {
    const output = new SegmentOutput(store, label)
    if ((await round.whenDurable(output.#options.logEnd)) && (await store.keeper?.whenSettled()))
      return output
    throw new MqError('busy', 'the log or the settings of topics are not durable yet')
  }

  private constructor(store: MessageStore, label: string) {
    this.#store = store
    this.#options = { logEnd: store.confirmedEnd, label }
    this.#roomBytes = roomOf(store.diskSpace())
    this.#firstRoomBytes = this.#roomBytes
    this.writer = store.segments.writer(this.#options)
  }

  /** @throws MqError busy if the commits have taken so much space that log files should be freed first */
  refuseGrown(): void {
    const takenBytes = this.#firstRoomBytes - this.#roomBytes
    if (takenBytes > Math.max(this.#firstRoomBytes * GROWTH_PART, 0))
      throw new MqError('busy', 'log files must be freed before more segments are written')
  }

  /** Whether `commit` is due before records of this size, which may begin a run. */
  isFullFor(bytes: number): boolean {
    return this.#bytes > 0 && (this.#bytes + bytes > COMMIT_BYTES || !this.hasRoomFor(bytes + RUN_BYTES))
  }

  hasRoomFor(bytes: number): boolean {
    return (this.#bytes + bytes) * SPACE_FACTOR + this.writer.runCount * RUN_BYTES <= this.#roomBytes
  }

  /**
   * See `SegmentWriter.add`.
   * @throws MqError notWritable
   */
  add(record: RecordScan): boolean {
    if (!this.hasRoomFor(record.bytes))
      throw new MqError('notWritable', 'the disk has no space for a segment')
    this.#bytes += record.bytes
    return this.writer.add(record)
  }

  /**
   * Shows the runs to readers, and begins a new `writer`.
   * @throws MqError busy; the disk's error
   */
  async commit(): Promise<void> {
    const add = await this.writer.finish()
    if (add.length === 0) return
    if (
      !this.#store.isOpen ||
      this.#store.damage.sorted.isIncomplete ||
      ![...this.conditions].every((holds) => holds())
    )
      throw new MqError('busy', 'a topic has changed while its segment was written')
    await this.#store.segments.commit({ add, starts: this.starts.splice(0) })
    this.hasCommitted = true
    this.conditions.clear()
    this.writer = this.#store.segments.writer(this.#options)
    this.#roomBytes = roomOf(this.#store.diskSpace())
    this.#bytes = 0
  }

  /** Deletes what was not committed. Never throws. */
  discard(): Promise<void> {
    return this.writer.abort()
  }
}
