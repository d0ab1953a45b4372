import { temporaryPathOf } from '../../base/atomic-file.ts'
import type { Host } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { type KeptSlots, packSlots } from '../consume-queue/entry-packing.ts'
import { CQ_ENTRY_BYTES } from '../consume-queue/queue-entry.ts'
import { writeFully } from '../segments/file-writes.ts'
import type { SortedStore } from './file-sorter.ts'

/** Dead entries that all queues together may keep, as a fraction of a log file's size. Each may keep one page. */
const DEAD_ENTRIES_FRACTION = 1 / 4
const PAGE_BYTES = 4096

/** Maximum queue files packed per `run`. Each takes two syncs, and no log file is freed meanwhile. */
const FILES_MAX = 256

const STEPS_PER_SLICE = 8192

/**
 * Frees the entries of records that have left the log, where they share a file with later ones. Only for a store
 * that has sorted its log: RocketMQ cannot read a packed file.
 */
export class QueuePacker {
  readonly #host: Host
  readonly #store: SortedStore
  /** The queues that were not examined since the log's start last moved, to `#logStart`. */
  readonly #waiting = new Set<ConsumeQueue>()
  #logStart = 0
  #deadSlotsMax = 0

  constructor(host: Host, store: SortedStore) {
    this.#host = host
    this.#store = store
  }

  /** Packs the first files of the waiting queues. @throws the disk's error; the next call continues with the others */
  async run(): Promise<void> {
    const slices = new WorkSlices(this.#host.clock, STEPS_PER_SLICE)
    if (this.#logStart !== this.#store.log.minOffset) this.#beginRound()
    let left = FILES_MAX
    for (const queue of [...this.#waiting]) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (left === 0) return
      this.#waiting.delete(queue)
      let isDone = false
      try {
        const kept = this.#slotsToKeep(queue)
        if (kept) left--
        isDone = !kept || (await this.#pack(queue, kept, slices))
      } finally {
        if (!isDone) this.#waiting.add(queue)
      }
    }
  }

  #beginRound(): void {
    const { log, queues } = this.#store
    this.#logStart = log.minOffset
    for (const queue of queues.open()) if (canPack(queue)) this.#waiting.add(queue)
    const bytes = (log.files.fileBytes * DEAD_ENTRIES_FRACTION) / this.#waiting.size
    this.#deadSlotsMax = Math.max(bytes, PAGE_BYTES) / CQ_ENTRY_BYTES
  }

  /**
   * The slots to keep if the first file is mostly dead. The last dead entry stays, to prove that no later one is lost.
   */
  #slotsToKeep(queue: ConsumeQueue): KeptSlots | undefined {
    const { entries, files } = queue
    if (!this.#store.isOpen || files.isEmpty || entries.hasUnwritten) return undefined
    const { logStart } = queue
    const fileFirst = files.firstOffset / CQ_ENTRY_BYTES
    const end = Math.min(queue.flushedOffset, fileFirst + entries.fileSlots)
    const lastDead = Math.min(logStart, queue.syncedOffset, end) - 1
    if (lastDead - fileFirst <= this.#deadSlotsMax) return undefined
    const [first, last] = [entries.searchSync(lastDead), entries.searchSync(end - 1)]
    const count = last.slot + 1 - first.slot
    if (!first.found || !last.found || count <= 0) return undefined
    if (first.slot - fileFirst <= Math.max(count, this.#deadSlotsMax)) return undefined
    const content = Buffer.alloc(count * CQ_ENTRY_BYTES)
    files.readSync(content, first.slot * CQ_ENTRY_BYTES)
    return { content, firstSlot: first.slot, fileFirst, end }
  }

  /** Replaces a queue's first file with a packed copy. @returns false if it must be tried again */
  async #pack(queue: ConsumeQueue, kept: KeptSlots, slices: WorkSlices): Promise<boolean> {
    const { disk } = this.#host
    const { entries, files } = queue
    const packed = await packSlots(kept, slices)
    if (!packed || queue.isDeleted || !this.#store.isOpen) return true
    if (disk.space(files.dir).freeBytes < 2 * (packed.length + PAGE_BYTES)) return false
    // Use a fixed name, so that the next attempt reuses the file that a crash has left.
    const path = temporaryPathOf(`${files.dir}/packed`)
    try {
      await this.#write(path, packed, files.fileBytes)
      const now = this.#slotsToKeep(queue)
      if (now?.firstSlot !== kept.firstSlot || !now.content.equals(kept.content)) return false
      entries.replaceFirst(path)
      this.#store.queues.reads.forgetRead(queue, kept.fileFirst, kept.end)
      files.syncNames()
      return true
    } finally {
      if (disk.statSync(path)) disk.unlinkSync(path)
    }
  }

  async #write(path: string, content: Buffer, fileBytes: number): Promise<void> {
    const file = this.#host.disk.openSync(path, 'create')
    try {
      file.truncateSync(0)
      file.truncateSync(fileBytes)
      await writeFully(file, content, 0)
      await file.datasync()
    } finally {
      file.closeSync()
    }
  }
}

/** Whether a queue is large enough to pack, and no delay queue: packed entries have no room for due times. */
function canPack({ maxOffset, topic }: ConsumeQueue): boolean {
  return maxOffset * CQ_ENTRY_BYTES > PAGE_BYTES && topic !== SystemTopic.SCHEDULE
}
