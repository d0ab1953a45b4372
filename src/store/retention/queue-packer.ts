import { temporaryPathOf } from '../../base/atomic-file.ts'
import type { Host } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { type KeptSlots, packSlots } from '../consume-queue/entry-packing.ts'
import { CQ_ENTRY_BYTES } from '../consume-queue/queue-entry.ts'
import { writeFully } from '../segments/file-writes.ts'
import type { SortedStore } from './file-sorter.ts'

/** Total size of expired entries that queue files may keep, as a fraction of a log file; at least a page each. */
const DEAD_ENTRIES_FRACTION = 1 / 4
const PAGE_BYTES = 4096

/** Maximum queue files compacted in one pass, because each takes two syncs and delays the freeing of log files. */
const FILES_PER_PASS_MAX = 256

const STEPS_PER_SLICE = 8192

/**
 * Frees the entries of records that have left the log, where they share a file with later ones. Only for a store
 * that has sorted its log: RocketMQ cannot read a packed file.
 */
export class QueuePacker {
  readonly #host: Host
  readonly #store: SortedStore
  /** The queues that were not checked for expired entries since the start of the log last moved. */
  readonly #uncheckedQueues = new Set<ConsumeQueue>()
  #logStart = 0
  #deadSlotsMax = 0

  constructor(host: Host, store: SortedStore) {
    this.#host = host
    this.#store = store
  }

  /** Removes expired entries from the queues' first files. @throws the disk's error; the next call does the rest */
  async run(): Promise<void> {
    const slices = new WorkSlices(this.#host.clock, STEPS_PER_SLICE)
    if (this.#logStart !== this.#store.log.minOffset) this.#beginRound()
    let left = FILES_PER_PASS_MAX
    for (const queue of [...this.#uncheckedQueues]) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (left === 0) return
      this.#uncheckedQueues.delete(queue)
      let isDone = false
      try {
        const kept = this.#slotsToKeep(queue)
        if (kept) left--
        isDone = !kept || (await this.#pack(queue, kept, slices))
      } finally {
        if (!isDone) this.#uncheckedQueues.add(queue)
      }
    }
  }

  #beginRound(): void {
    const { log, queues } = this.#store
    this.#logStart = log.minOffset
    for (const queue of queues.open()) if (canPack(queue)) this.#uncheckedQueues.add(queue)
    const bytes = (log.files.fileBytes * DEAD_ENTRIES_FRACTION) / this.#uncheckedQueues.size
    this.#deadSlotsMax = Math.max(bytes, PAGE_BYTES) / CQ_ENTRY_BYTES
  }

  /** The entries to keep if a queue's first file is mostly expired. One expired entry stays, to show none is lost. */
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

/** Whether a queue's file can be compacted: it is large enough, and not a delay queue, which needs its due times. */
function canPack({ maxOffset, topic }: ConsumeQueue): boolean {
  return maxOffset * CQ_ENTRY_BYTES > PAGE_BYTES && topic !== SystemTopic.SCHEDULE
}
