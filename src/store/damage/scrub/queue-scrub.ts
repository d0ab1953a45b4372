import type { Clock } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { AwaitsRepair } from '../../commit-log/log-damage.ts'
import type { ConsumeQueue } from '../../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../../consume-queue/consume-queue-table.ts'
import { CQ_ENTRY_BYTES, type QueueEntry } from '../../consume-queue/queue-entry.ts'
import { orIfUnreadable } from '../../consume-queue/unreadable-queues.ts'
import {
  type ConsecutiveEntries,
  type EntryChecksums,
  GROUP_ENTRIES,
  groupStart,
} from '../../files/entry-checksums.ts'
import type { AsyncLookup } from '../../read/async-lookup.ts'
import type { DamagedRecords } from '../../read/damaged-records.ts'
import type { EntryAudit } from '../../read/entry-audit.ts'
import type { EntryRepair } from '../../read/entry-repair.ts'
import type { RecordLookup } from '../../read/record-lookup.ts'
import { type ScrubCheck, type ScrubStep, SEEK_COST_BYTES } from './scrubber.ts'

const GROUP_BYTES = GROUP_ENTRIES * CQ_ENTRY_BYTES
const READ_ENTRIES = 64 * GROUP_ENTRIES

/** Rate limit cost of opening a queue, in bytes. Opening takes several reads. */
const OPEN_COST_BYTES = 8 * SEEK_COST_BYTES

/** Prefix of RocketMQ's light message queues. They are skipped, because they point to records of other topics. */
const LIGHT_QUEUE_PREFIX = '%LMQ%'

export interface QueueScrubParts {
  readonly clock: Clock
  readonly queues: ConsumeQueueTable
  readonly entryChecksums: EntryChecksums
  readonly entryAudit: EntryAudit
  readonly entryRepair: EntryRepair
  readonly damaged: DamagedRecords
  readonly lookup: RecordLookup
  readonly search: AsyncLookup
}

/** Reads the files of all queues. Entries without a matching checksum are compared with the log, and repaired. */
export class QueueScrub implements ScrubCheck {
  readonly name = 'queues'
  readonly #parts: QueueScrubParts

  constructor(parts: QueueScrubParts) {
    this.#parts = parts
  }

  /**
   * @param position `topic/queueId` at which an interrupted pass resumes
   * @throws the first error of a queue, after all others are checked
   */
  async *check(position = '/0'): AsyncGenerator<ScrubStep> {
    let failure: unknown
    for await (const [topic, queueId] of this.#queuesFrom(position)) {
      yield { bytes: OPEN_COST_BYTES, position: `${topic}/${queueId}` }
      try {
        const queue = orIfUnreadable(undefined, () => this.#parts.queues.existing(topic, queueId))
        if (queue) yield* this.#checkUntilPacked(queue)
      } catch (error) {
        failure ??= error
      }
    }
    if (failure !== undefined) throw failure
  }

  async *#queuesFrom(position: string): AsyncGenerator<readonly [string, number]> {
    const { clock, queues } = this.#parts
    const { folders } = queues
    const [firstTopic = '', firstId] = position.split('/')
    for (const topic of [...(await folders.listNames(new WorkSlices(clock)))].sort()) {
      if (topic < firstTopic || topic.startsWith(LIGHT_QUEUE_PREFIX)) continue
      // Skip unreadable queues, because they are reported elsewhere.
      const queueIds = orIfUnreadable([], () =>
        folders.hasFolder(topic) ? folders.queueIdsOnDisk(topic) : [],
      )
      for (const queueId of queueIds)
        if (topic !== firstTopic || queueId >= Number(firstId)) yield [topic, queueId]
    }
  }

  /** Checks a queue, but stops if a compaction of its file moves the entries. The next scrub pass checks the rest. */
  async *#checkUntilPacked(queue: ConsumeQueue): AsyncGenerator<ScrubStep> {
    const { packCount } = queue.entries
    for await (const step of this.#checkQueue(queue)) {
      yield step
      if (queue.entries.packCount !== packCount) return
    }
  }

  async *#checkQueue(queue: ConsumeQueue): AsyncGenerator<ScrubStep> {
    const { entries, files, syncedOffset } = queue
    for (let next = queue.logStart; next < syncedOffset && files.has(next * CQ_ENTRY_BYTES); ) {
      const end = Math.min(syncedOffset, entries.fileFirst(next) + entries.fileSlots)
      const wasSpread = entries.isSpread(next)
      const endSlot = entries.slotAfter(end)
      yield* this.#checkSlots(queue, groupStart(entries.slotOf(next), entries.fileSlots), endSlot)
      // If a repair has moved the entries to other slots, check this file again.
      const isMoved = !wasSpread && end <= queue.syncedOffset && entries.slotAfter(end) > endSlot
      next = Math.max(isMoved ? next : end, queue.logStart)
    }
  }

  /** Checks the entries in a range of slots of one queue file. */
  async *#checkSlots(queue: ConsumeQueue, first: number, end: number): AsyncGenerator<ScrubStep> {
    const { files } = queue
    for (let from = first; from < end && files.has(from * CQ_ENTRY_BYTES); from += READ_ENTRIES) {
      const count = Math.min(READ_ENTRIES, end - from)
      const read = Buffer.alloc(count * CQ_ENTRY_BYTES)
      await files.read(read, from * CQ_ENTRY_BYTES)
      yield { bytes: read.length }
      for (let at = 0; at < read.length; at += GROUP_BYTES) {
        const group = {
          entries: read.subarray(at, at + GROUP_BYTES),
          first: from + at / CQ_ENTRY_BYTES,
          offsetAt: 0,
        }
        if (!this.#parts.entryChecksums.has(group)) yield* this.#compareWithLog(queue, group)
      }
    }
  }

  async *#compareWithLog(queue: ConsumeQueue, group: ConsecutiveEntries): AsyncGenerator<ScrubStep> {
    const { entries, logStart, syncedOffset } = queue
    if (logStart >= syncedOffset) return
    const startSlot = group.first < logStart ? entries.slotOf(logStart) : logStart
    let isRight = true
    for (let at = 0; at < group.entries.length; at += CQ_ENTRY_BYTES) {
      const slot = group.first + at / CQ_ENTRY_BYTES
      const entry = entries.decode(group.entries, at, slot)
      const queueOffset = Math.max(slot, entry.queueOffset)
      // Check a batch only once: a file that was expanded for repair repeats its entry for each of its offsets.
      if (slot < startSlot || (isRight && entry.count > 1 && isRepetition(group.entries, at))) continue
      const record = await this.#parts.search.storedAt(entry.physicalOffset)
      yield { bytes: Math.max(record?.length ?? 0, SEEK_COST_BYTES) }
      if (slot >= queue.maxOffset) return
      const hasExpired = queueOffset >= logStart && queueOffset < queue.logStart
      if (hasExpired || this.#matches(queue, entry, record)) continue
      isRight = false
      await this.#repairSlot(queue, { queueOffset, slot })
    }
    if (isRight) this.#parts.entryChecksums.add(group)
  }

  async #repairSlot(
    queue: ConsumeQueue,
    { queueOffset, slot }: { queueOffset: number; slot: number },
  ): Promise<void> {
    // Expand the file to one entry per offset first, because a damaged entry does not show its offsets reliably.
    queue.entries.spread(slot)
    if (queueOffset < queue.logStart || queueOffset >= queue.maxOffset) return
    await this.#repair(queue, queueOffset).catch((error) => {
      if (!(error instanceof AwaitsRepair)) throw error
    })
  }

  #matches(queue: ConsumeQueue, entry: QueueEntry, record: Buffer | undefined): boolean {
    const { damaged, entryAudit } = this.#parts
    if (record?.length !== entry.bytes || !damaged.isValidRecord(queue, entry, record, 0)) return false
    return entryAudit.tagsCodeOf(queue, entry.tagsCode, record, 0) === entry.tagsCode
  }

  async #repair(queue: ConsumeQueue, queueOffset: number): Promise<void> {
    const { entryRepair, lookup, queues } = this.#parts
    // The queue may still have the correct entry in memory.
    const known = lookup.recordOf(queue, queueOffset) && this.#parts.entryAudit.entry(queue, queueOffset)
    if (known) queues.writes.repair(queue, known)
    // Repair only wrong entries here. The log check reports damaged records.
    else if (!lookup.pointsToRecord(queue, queueOffset) && !lookup.isGapAt(queue, queueOffset)) {
      if (!entryRepair.isRecordLost(queue, queueOffset)) await entryRepair.repair(queue, queueOffset)
    }
  }
}

function isRepetition(entries: Buffer, at: number): boolean {
  return at > 0 && entries.compare(entries, at - CQ_ENTRY_BYTES, at, at, at + CQ_ENTRY_BYTES) === 0
}
