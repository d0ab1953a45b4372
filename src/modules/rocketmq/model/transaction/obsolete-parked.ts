import { messageOf } from '../../../../base/errors.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import { DeletionMarks } from '../../../../broker/tables/metadata/deletion-marks.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { HalfMessages } from './half-messages.ts'
import { isMarkerEntry, type ResumedMessages } from './resumed-messages.ts'

interface ObsoleteParkedCleanerParts {
  readonly clock: Clock
  readonly log: Logger
  readonly scope: Scope
  readonly store: MessageStore
  readonly halves: HalfMessages
  readonly resumed: ResumedMessages
}

/** Marks parked transactions of deleted topics as resumed, which removes them from lists and counts. */
export class ObsoleteParkedCleaner {
  readonly #parts: ObsoleteParkedCleanerParts
  /** Whether to search for parked transactions of deleted topics. Initially true, as a crash may have cut one short. */
  #needsSearch = true
  #isRunning = false

  constructor(parts: ObsoleteParkedCleanerParts) {
    this.#parts = parts
  }

  topicDeleted(): void {
    this.#needsSearch = true
    void this.markIfNeeded()
  }

  /** Marks the obsolete parked messages if a search is needed. Never rejects. */
  async markIfNeeded(): Promise<void> {
    const { log, scope, store } = this.#parts
    if (!this.#needsSearch || this.#isRunning || store.deletions.all.size === 0) return
    this.#isRunning = true
    try {
      const queue = store.queues.existing(SystemTopic.TRANS_CHECK_MAX_TIME, 0)
      // Search again later if a message is still being parked, because it cannot be read yet.
      this.#needsSearch = queue !== undefined && queue.maxOffset < queue.nextOffset
      if (queue) await this.#mark(queue)
    } catch (error) {
      this.#needsSearch = true
      if (!scope.isClosed)
        log.warn(
          { error: messageOf(error) },
          'could not drop the parked transactions of deleted topics; retrying',
        )
    } finally {
      this.#isRunning = false
    }
  }

  async #mark(queue: ConsumeQueue): Promise<void> {
    const { clock, resumed, scope, store } = this.#parts
    const deletedEnd = new DeletionMarks(store).highest()
    const slices = new WorkSlices(clock)
    const record = new RecordScan()
    for (let offset = queue.localStart; offset < queue.maxOffset && !scope.isClosed; offset++) {
      const entry = await store.search.entry(queue, offset)
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (!entry || isMarkerEntry(entry) || scope.isClosed) continue
      if (entry.physicalOffset >= deletedEnd) return
      if (!resumed.has(entry.physicalOffset)) await this.#markIfObsolete(record, entry.physicalOffset)
    }
  }

  async #markIfObsolete(record: RecordScan, physicalOffset: number): Promise<void> {
    const { halves, resumed, scope, store } = this.#parts
    const bytes = await store.search.recordAt(physicalOffset)
    if (!bytes || scope.isClosed || record.read(bytes, 0, bytes.length, physicalOffset) !== 'message') return
    if (halves.isObsolete({ physicalOffset, topic: halves.destinationOf(record) }))
      resumed.add(physicalOffset)
  }
}
