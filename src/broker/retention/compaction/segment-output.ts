import { MqError } from '../../../base/errors.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { CompactionRound } from '../../../store/retention/retention-rules.ts'
import { RUN_OVERHEAD_BYTES, SPACE_FACTOR } from '../../../store/segments/segment-format.ts'
import type { SegmentWriter } from '../../../store/segments/segment-writer.ts'
import { writableBytesOf } from './compaction-rules.ts'

/** Output size at which a compaction commits: a little less than one segment file. It bounds the extra disk space. */
const COMMIT_BYTES = 56 * 1024 * 1024

/** Fraction of the free disk space that one compaction round may use. */
const GROWTH_RATIO_MAX = 1 / 8

/** Writes the runs of many queues into shared segment files. Use it in `Segments.exclusive`; call `discard` last. */
export class SegmentOutput {
  /** Queue start offsets to commit together with the runs. */
  readonly starts: (TopicQueue & { readonly offset: number })[] = []
  /** Checks made before a commit. Each returns whether the runs of one queue are still valid. */
  readonly conditions = new Set<() => boolean>()
  writer: SegmentWriter
  hasCommitted = false
  readonly #store: MessageStore
  readonly #options: { readonly logEnd: number; readonly label: string }
  readonly #isBulk: boolean
  readonly #initialWritableBytes: number
  #writableBytes: number
  #bytes = 0

  /**
   * Creates an output, once no crash or leader change can revert the current log and tables.
   * @throws MqError busy
   */
  static async open(store: MessageStore, round: CompactionRound, label: string): Promise<SegmentOutput> {
    const output = new SegmentOutput(store, label, round.urgency === 'none')
    if ((await round.whenDurable(output.#options.logEnd)) && (await store.retentionRules?.whenSettled()))
      return output
    throw new MqError('busy', 'the log or the settings of topics are not durable yet')
  }

  private constructor(store: MessageStore, label: string, isBulk: boolean) {
    this.#store = store
    this.#isBulk = isBulk
    this.#options = { logEnd: store.confirmedEnd, label }
    this.#writableBytes = writableBytesOf(store.diskSpace())
    this.#initialWritableBytes = this.#writableBytes
    this.writer = store.segments.writer(this.#options, { isBulk })
  }

  /** @throws MqError busy if the commits have taken so much space that log files should be freed first */
  checkSpaceGrowth(): void {
    const takenBytes = this.#initialWritableBytes - this.#writableBytes
    if (takenBytes > Math.max(this.#initialWritableBytes * GROWTH_RATIO_MAX, 0))
      throw new MqError('busy', 'log files must be freed before more segments are written')
  }

  /** Whether `commit` must be called before adding records of this size, which may begin a new run. */
  isFullFor(bytes: number): boolean {
    return (
      this.#bytes > 0 && (this.#bytes + bytes > COMMIT_BYTES || !this.hasRoomFor(bytes + RUN_OVERHEAD_BYTES))
    )
  }

  hasRoomFor(bytes: number): boolean {
    return (
      (this.#bytes + bytes) * SPACE_FACTOR + this.writer.runCount * RUN_OVERHEAD_BYTES <= this.#writableBytes
    )
  }

  /**
   * Adds a record. Returns true if `writer.flush` must be called.
   * @throws MqError notWritable
   */
  add(record: RecordScan): boolean {
    if (!this.hasRoomFor(record.bytes))
      throw new MqError('notWritable', 'the disk has no space for a segment')
    this.#bytes += record.bytes
    return this.writer.add(record)
  }

  /**
   * Makes the written runs visible to readers, and begins a new `writer`.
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
    this.writer = this.#store.segments.writer(this.#options, { isBulk: this.#isBulk })
    this.#writableBytes = writableBytesOf(this.#store.diskSpace())
    this.#bytes = 0
  }

  /** Deletes what was not committed. Never throws. */
  discard(): Promise<void> {
    return this.writer.abort()
  }
}
