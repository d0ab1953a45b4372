import { isOutOfFiles, MqError } from '../../base/errors.ts'
import { firstIndex } from '../../base/first-index.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import type { FileSequence, HoleRule } from '../files/file-sequence.ts'
import { EntryFiles } from './entry-files.ts'
import type { LogOfQueues } from './log-of-queues.ts'
import { findEndAfterTruncation, findFirstTruncatedEntry, findStart } from './queue-bounds.ts'
import {
  ANY_TAG,
  CQ_ENTRY_BYTES,
  type EntryFields,
  type EntryPlace,
  EXPIRED_SIZE,
  endOf,
  FILLER_SIZE,
  type QueueEntry,
} from './queue-entry.ts'
import { beginOf, entryOf, findEnd, findLast, followsGap, isPlausibleEntry } from './queue-search.ts'
import { QueueTail } from './queue-tail.ts'
import type { QueueTimes } from './queue-times.ts'

/** From this capacity on, a full in-memory ring drops its older half, once the files have those entries. */
const TAIL_ENTRIES_KEPT = 64

/** From this capacity on, a full in-memory ring first writes its entries to the files. */
const TAIL_ENTRIES_MAX = 1024

/** From this capacity on, a full in-memory ring drops its older half even if the files are not synced yet. */
const UNSYNCED_ENTRIES_MAX = 64 * 1024

/** Rule that tolerates any short or missing queue file. The file is zero-filled, and repaired from the log. */
const ANY_HOLES: HoleRule = { has: () => true, accepts: () => true }

export type QueueLog = LogOfQueues<ConsumeQueue>

/** A queue, or all queues of a topic, in which consumers wait for messages. */
export interface ArrivalSource {
  /** Number of waiting consumers, maintained by them. Dispatch reports new messages only if it is not zero. */
  waiterCount: number
}

/**
 * One queue of one topic: an entry for each record with its position in the CommitLog, in files of
 * RocketMQ's format. The newest entries are also in memory. Files are opened when first needed, so
 * that an idle queue uses very little memory.
 */
export class ConsumeQueue implements ArrivalSource {
  readonly topic: string
  readonly queueId: number
  /** Number of the queue in its store, used for the cache keys of its blocks. */
  readonly id: number
  readonly files: FileSequence
  readonly entries: EntryFiles
  readonly tail = new QueueTail()
  /** All queues of its topic. */
  readonly ofTopic: ArrivalSource & { readonly queues: readonly (ConsumeQueue | undefined)[] }
  waiterCount = 0
  /** Set by dispatch when the queue gets a new entry, and cleared when waiting consumers are notified. */
  isTouched = false
  /** Whether the queue has received entries since the table last checked for idle queues. Set by the table. */
  isUsed = false
  /** Queue offset of the next appended message. Ahead of `maxOffset` until that message is confirmed. */
  nextOffset = 0
  /** End offset of the queue: one more than that of the last entry. */
  maxOffset = 0
  /** Store time of the last message dispatched since the start; 0 when there was none. */
  lastStoreTimestampMs = 0
  /** This queue's part of the time index. Only `TimeIndex` uses it. */
  times: QueueTimes | undefined
  readonly #log: QueueLog
  #isOpen = false
  #isDeleted = false
  #logStart = 0
  /** The log's `minOffset` at the time `#logStart` was computed; -1 if `#logStart` must be recomputed. */
  #logStartComputedAt = -1
  /** Log offset of the last entry's record, for use when no entry is in memory; -1 if none or unknown. */
  #lastRecordAt = -1
  /** Entries below this offset are in the files. */
  flushedOffset = 0
  /** Entries below this offset are durable. */
  #syncedOffset = 0
  /** Whether a datasync has failed, so that the entries in the files from `#syncedOffset` on may vanish at any time. */
  #hasFailedSync = false
  /** Whether the files have entries after the end of the queue, for records that are not in the log. */
  #hasStaleEntries = false
  #isStartChecked = false

  constructor(parts: {
    topic: string
    ofTopic: ConsumeQueue['ofTopic']
    queueId: number
    id: number
    files: FileSequence
    log: QueueLog
  }) {
    this.topic = parts.topic
    this.ofTopic = parts.ofTopic
    this.queueId = parts.queueId
    this.id = parts.id
    this.files = parts.files
    this.entries = new EntryFiles(parts.files, parts.log.entryChecksums)
    this.#log = parts.log
  }

  /** Whether consumers wait for messages of this queue. */
  get hasWaiters(): boolean {
    return this.waiterCount > 0 || this.ofTopic.waiterCount > 0
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Whether the queue was deleted. It can no longer be found, and is empty for code that still refers to it. */
  get isDeleted(): boolean {
    return this.#isDeleted
  }

  /** Entries from this queue offset on need no verification: they are in memory and were built from valid records. */
  get trustedFrom(): number {
    return Math.max(this.tail.from, this.entries.unverifiedEnd)
  }

  /** Marks the entries up to this queue offset as unverified. Call before adding an entry without a valid record. */
  markUnverified(queueOffset: number): void {
    this.entries.unverifiedEnd = Math.max(this.entries.unverifiedEnd, queueOffset + 1)
  }

  get hasUnflushed(): boolean {
    return this.flushedOffset < this.maxOffset
  }

  /**
   * Finds the end of the queue: the last entry whose record is in the log. After a power loss that
   * cut or damaged the log, the files may have more entries, or fewer than at the last clean stop.
   * These are ignored, and the records of the log in their place are dispatched again. Does nothing
   * if the queue is open.
   * @throws MqError storeUnreadable
   */
  open(): void {
    if (this.#isOpen) return
    this.#loadFiles()
    const isHeld = (entry: QueueEntry | undefined): boolean => this.#isRecordInLog(entry)
    const endFound = findEnd(this, this.#log, isHeld)
    const endNoted = this.#log.savedEnd(this)?.queueOffset ?? 0
    // A damaged entry looks like the end of the queue, so also consider the end saved at the last checkpoint.
    const isLonger = endNoted > endFound && isPlausibleEntry(this.entries.at(endNoted - 1), this.#log)
    const endInFiles = isLonger ? endNoted : endFound
    const last = findLast(this, endInFiles, isHeld)
    const end = last ? endOf(last) : Math.min(endInFiles, beginOf(this))
    this.#hasStaleEntries = end < endInFiles
    this.#setEnd(end)
    if (last && last.bytes !== FILLER_SIZE) this.#lastRecordAt = last.physicalOffset
    this.#isOpen = true
    // If the disk has lost data here, the queue may be longer than it seems and than its saved end. So rebuild the rest
    // from the log.
    if (this.files.hasLost(this.maxOffset * CQ_ENTRY_BYTES))
      this.#dispatchAgain(Math.max(this.#lastRecordAt, this.#log.minOffset))
    // Restore the missing entries, unless recovery is running and will dispatch their records anyway.
    else if (!this.#log.isRecovering) this.#restoreMissingEntries()
  }

  /** Opens a queue that is known to have no files, without reading the disk. */
  openEmpty(): void {
    if (this.#isOpen) return
    this.#setEnd(0)
    this.#isOpen = true
    if (!this.#log.isRecovering) this.#restoreMissingEntries()
  }

  /** Called after recovery. Adds the missing entries of records before `scannedFrom`, which recovery did not scan. */
  completeBefore(scannedFrom: number): void {
    const noted = this.#log.savedEnd(this)
    if (noted && noted.queueOffset > this.maxOffset && noted.lastRecordAt < scannedFrom)
      this.#restoreMissingEntries()
  }

  /** Adds the missing entries of records before `scannedFrom`. Skips those of a deleted topic, before `deletedEnd`. */
  completeBetween(deletedEnd: number, scannedFrom: number): void {
    const from = Math.max(this.lastRecordAt, deletedEnd)
    if (from < scannedFrom) this.#dispatchAgain(from, scannedFrom)
  }

  /** Log offset of the last entry's record; -1 if there is none, or if it is unknown without reading. */
  get lastRecordAt(): number {
    return this.maxOffset > this.tail.from ? this.tail.recordAt(this.maxOffset - 1) : this.#lastRecordAt
  }

  /** First queue offset stored on this machine, in segments or in the log. The bucket may have earlier ones. */
  get localStart(): number {
    return this.#log.sealed.startOf(this)
  }

  /** Queue offset at which this queue's records in segments end; 0 if it has none. Earlier offsets can have gaps. */
  get sealedEnd(): number {
    return this.#log.sealed.endOf(this)
  }

  /** Before this offset, segments have only committed records and no transaction markers. At most `sealedEnd`. */
  get decidedEnd(): number {
    return this.#log.sealed.decidedEndOf(this)
  }

  /** First queue offset whose message is still in the log; the end of the queue if there is none. */
  get logStart(): number {
    this.open()
    if (!this.#isStartChecked && !this.#log.isRecovering) this.#restoreLostFirstFiles()
    const logMin = this.#log.minOffset
    if (this.#logStartComputedAt !== logMin) {
      this.#logStart = findStart(this, this.#log)
      this.#logStartComputedAt = logMin
    }
    return this.#logStart
  }

  /**
   * Appends an entry at the end of the queue.
   * @param count number of messages: more than 1 for a batch, whose tags code is `ANY_TAG`
   * @throws MqError internal if `queueOffset` is not `maxOffset`, because a queue must have no gaps
   */
  append(queueOffset: number, physicalOffset: number, bytes: number, tagsCode: number, count = 1): void {
    if (queueOffset !== this.maxOffset) {
      throw new MqError(
        'internal',
        `entry ${queueOffset} does not follow the end of ${this.topic}/${this.queueId} at ${this.maxOffset}`,
      )
    }
    if (this.tail.isFull) this.#makeRoom()
    this.tail.push(queueOffset, physicalOffset, bytes, tagsCode, count)
    this.maxOffset = queueOffset + count
  }

  /** Adds the record that was just appended to the time index. `latestMs` is its latest producer timestamp. */
  addTime(count: number, bytes: number, latestMs: number, storedMs: number): void {
    this.#log.timeIndex.add(this, this.maxOffset - count, count, bytes, latestMs, storedMs)
  }

  /**
   * Opens the queue so that recovery can dispatch its records again from this one on. The entries in its files from
   * there on are rewritten, because they may not be durable.
   */
  openAt({ physicalOffset, queueOffset }: EntryPlace): void {
    if (this.#isOpen) return
    this.#loadFiles()
    const isJoint =
      queueOffset > beginOf(this) ? this.#hasValidEntryEndingAt(queueOffset) : queueOffset === beginOf(this)
    const noted = this.#log.savedEnd(this)
    // Check whether the record's offset is below the queue's saved end: it is then damaged, or the queue restarted.
    const isBehind =
      noted !== undefined && noted.lastRecordAt < physicalOffset && noted.queueOffset > queueOffset
    if (!isJoint || isBehind) {
      this.open()
      return
    }
    const before = queueOffset > beginOf(this) ? this.entries.at(queueOffset - 1) : undefined
    // The filler entries at the start of the first file may not be durable either, so recreate the file.
    if (before?.bytes === FILLER_SIZE) this.entries.clear()
    this.#hasStaleEntries = this.files.has(queueOffset * CQ_ENTRY_BYTES)
    this.#setEnd(queueOffset)
    this.#isOpen = true
  }

  /**
   * Like `append`, for records that are dispatched again. If the queue extends beyond this offset,
   * it is cut first. A queue whose older entries are missing begins here.
   */
  appendAgain(queueOffset: number, physicalOffset: number, bytes: number, tagsCode: number, count = 1): void {
    if (queueOffset > this.maxOffset && !this.#fillLostOffsets(queueOffset, physicalOffset))
      this.#beginAt(queueOffset)
    else if (queueOffset < this.maxOffset) this.#cutBefore(queueOffset)
    this.append(queueOffset, physicalOffset, bytes, tagsCode, count)
    this.nextOffset = this.maxOffset
    if (bytes === EXPIRED_SIZE) this.#logStartComputedAt = -1
  }

  /**
   * Appends the entries that follow the end in the files, as long as they point to damaged parts of
   * the log. The damaged records keep their offsets, even if the files are lost and only the last
   * clean stop has saved the end.
   * @returns whether there were any
   */
  appendDamagedEntries(gaps: readonly { readonly from: number; readonly end: number }[]): boolean {
    const before = this.maxOffset
    for (;;) {
      const entry = this.entries.searchSync(this.maxOffset).found
      if (!entry) break
      const { physicalOffset, bytes, count, queueOffset, tagsCode } = entry
      if (!gaps.some(({ from, end }) => physicalOffset >= from && physicalOffset + bytes <= end)) break
      if (queueOffset < this.maxOffset) {
        // The damaged batch has claimed too few offsets. Replace its entry with the one from the file.
        if (physicalOffset !== this.lastRecordAt) break
        this.#cutBefore(queueOffset)
      }
      this.markUnverified(endOf(entry) - 1)
      this.append(queueOffset, physicalOffset, bytes, tagsCode, count)
    }
    const noted = this.#log.savedEnd(this)
    if (noted && gaps.some(({ from, end }) => noted.lastRecordAt >= from && noted.lastRecordAt < end))
      this.extendTo(noted.queueOffset)
    this.nextOffset = Math.max(this.nextOffset, this.maxOffset)
    return this.maxOffset > before
  }

  /**
   * Extends the queue to this offset at start-up if it ends earlier. Lost messages keep their offsets, because
   * consumers may already be past them.
   */
  extendTo(queueOffset: number): void {
    if (queueOffset <= this.maxOffset) return
    if (!this.#fillLostOffsets(queueOffset, this.#log.confirmedEnd)) this.#beginAt(queueOffset)
    this.nextOffset = this.maxOffset
  }

  /**
   * Rewrites an entry that the disk has damaged, or that points to a wrong record.
   * @throws the disk's error
   */
  repair(entry: QueueEntry): void {
    this.tail.replace(entry)
    this.entries.replace(entry, this.flushedOffset)
    this.#logStartComputedAt = -1
  }

  /**
   * Removes the entries of records at or after the end of the log, in memory and in the files.
   * @returns the first of them, unless it is missing or damaged
   */
  cutAfter(logEnd: number): QueueEntry | undefined {
    const end = findEndAfterTruncation(this, this.#log, logEnd)
    const first = findFirstTruncatedEntry(this, this.#log, { end, logEnd })
    if (end < this.maxOffset) this.#cutTo(end)
    if (this.#hasStaleEntries) this.#wipeStaleEntries()
    return first
  }

  /**
   * Writes entries from memory to the files, as far as their records are durable: after a power
   * loss, no entry points to a lost record.
   * @returns whether more than `countMax` entries could be written
   * @throws the disk's error; entries that were not written stay in memory
   */
  flush(countMax: number = Number.POSITIVE_INFINITY): boolean {
    if (this.#isDeleted) return false
    if (this.#hasFailedSync) this.reloadUnsynced()
    const durableOffset = this.#durableOffset()
    const end = Math.min(durableOffset, this.tail.endAfter(this.flushedOffset, countMax))
    if (this.#hasStaleEntries && this.flushedOffset < end) this.#wipeStaleEntries()
    while (this.flushedOffset < end)
      this.flushedOffset = this.entries.append(this.tail, this.flushedOffset, end)
    return end < durableOffset
  }

  /**
   * Makes all flushed entries durable, asynchronously.
   * @throws the disk's error; the remaining files are synced by the next call
   */
  async sync(): Promise<void> {
    const flushedOffset = this.flushedOffset
    for (const start of this.entries.startsToSync()) {
      try {
        await this.files.datasync(start)
      } catch (error) {
        this.entries.markUnsynced(start)
        this.#hasFailedSync = true
        throw error
      }
    }
    // The queue may have been truncated during the sync, so take the lower offset.
    if (!this.#hasFailedSync) this.#syncedOffset = Math.min(flushedOffset, this.flushedOffset)
    if (!this.#isDeleted && this.files.hasUnsyncedNames) await this.files.syncNamesAsync()
  }

  /** Entries below this offset are durable. Later ones in the files may be lost. */
  get syncedOffset(): number {
    return this.#syncedOffset
  }

  /**
   * After a failed datasync, loads all entries that are not durable back into memory. The next
   * flush cuts the files and writes them again.
   * @throws the disk's error; MqError when that needs too much of the log to be read: the next
   *   start does it then
   */
  reloadUnsynced(): void {
    const { tail } = this
    const [synced, end] = [this.#syncedOffset, tail.from]
    const isBegun = synced > beginOf(this)
    const last = isBegun ? this.entries.at(synced - 1) : undefined
    const hasRecord = last !== undefined && last.bytes > 0 && last.bytes !== FILLER_SIZE
    if (synced < end) {
      const recordAt = end < this.maxOffset ? tail.recordAt(end) : this.#log.durableEnd
      this.#log.reloadEntries(this, {
        first: synced,
        end,
        from: hasRecord ? last.physicalOffset : this.#log.minOffset,
        to: recordAt,
      })
    }
    // The filler entries at the start of the first file may be lost too, so recreate the file.
    if (isBegun && !hasRecord) this.entries.clear()
    this.flushedOffset = synced
    this.#hasStaleEntries = true
    this.#hasFailedSync = false
  }

  /**
   * Frees the in-memory entries if all of them are durable in the files.
   * @returns whether they were freed
   */
  release(): boolean {
    if (this.#syncedOffset < this.maxOffset) return false
    this.#lastRecordAt = this.lastRecordAt
    this.tail.clear(this.maxOffset)
    return true
  }

  /** Empties the queue permanently, after its deletion. */
  forget(): void {
    this.#isDeleted = true
    this.#isOpen = true
    this.files.forget()
    this.#setEnd(0)
  }

  /**
   * Reads the entry that covers an offset synchronously, from memory or file.
   * @returns undefined when there is none
   * @throws AwaitsRepair
   */
  entrySync(offset: number): QueueEntry | undefined {
    return offset < this.sealedEnd ? this.#log.sealed.entrySync(this, offset) : this.logEntry(offset)
  }

  /** Returns the entry of a queue offset, but only an estimate if reading it would need a segment. */
  roughEntry(offset: number): EntryFields | undefined {
    return offset < this.sealedEnd ? this.#log.sealed.roughEntry(this, offset) : this.logEntry(offset)
  }

  /** Reads the entry of a queue offset from memory or the queue's files. Does not look in segments. */
  logEntry(queueOffset: number): QueueEntry | undefined {
    if (queueOffset < this.logStart || queueOffset >= this.maxOffset) return undefined
    return entryOf(this, queueOffset)
  }

  /**
   * Finds the first offset whose record fulfils a condition that changes from false to true once
   * along the queue; `maxOffset` when none does. Reads log2(n) entries synchronously.
   */
  firstWhere(fulfils: (entry: Pick<QueueEntry, 'physicalOffset'>) => boolean): number {
    return this.#log.sealed.firstWhere(this, fulfils)
  }

  #loadFiles(): void {
    this.files.load(this.#log.isRecovering ? 0 : undefined, ANY_HOLES)
  }

  /** Restores lost first files. Normally the first file begins at offset 0, with fillers or with expired entries. */
  #restoreLostFirstFiles(): void {
    const first = this.files.firstOffset > 0 ? this.entries.at(beginOf(this)) : undefined
    if (first && isPlausibleEntry(first, this.#log)) {
      // If the first entry is a batch that began in the lost file, include its record in the range to restore.
      const to = first.physicalOffset + (first.queueOffset < beginOf(this) ? first.bytes : 0)
      if (to > this.#log.minOffset) this.#log.restoreStart(this, to)
    }
    this.#isStartChecked = true
  }

  #setEnd(end: number): void {
    this.maxOffset = end
    this.nextOffset = end
    this.flushedOffset = end
    this.#syncedOffset = end
    this.#hasFailedSync = false
    this.tail.clear(end)
    this.times = undefined
    this.#logStartComputedAt = -1
    this.#lastRecordAt = -1
  }

  /** Dispatches records again whose entries are missing at the end of the files. */
  #restoreMissingEntries(): void {
    const noted = this.#log.savedEnd(this)
    // A later record with a lower queue offset than the saved end belongs to a topic that was created again.
    const isShort = noted && noted.queueOffset > this.maxOffset && noted.lastRecordAt > this.lastRecordAt
    if (!isShort) {
      if (this.#hasStaleEntries && this.#lastRecordAt >= 0) this.#dispatchAgain(this.#lastRecordAt)
      return
    }
    const from = noted.queueOffset === this.maxOffset + 1 ? noted.lastRecordAt : this.#lastRecordAt
    // Stop at the confirmed end: the log files of a Raft member can have uncommitted records after it.
    const end = Math.min(noted.lastRecordAt + 1, this.#log.confirmedEnd)
    this.#dispatchAgain(from, this.#hasStaleEntries ? undefined : end)
  }

  /**
   * Rebuilds entries from a log range. @throws the disk's error; the queue is then closed, as its end would be wrong
   */
  #dispatchAgain(from: number, end: number = this.#log.confirmedEnd): void {
    const { maxOffset } = this
    try {
      this.#log.dispatchAgain(this, from, end)
    } catch (error) {
      this.#setEnd(maxOffset)
      this.#isOpen = false
      throw error
    }
  }

  /** Whether an entry in the files ends at this offset, and its record is, or was, in the log. */
  #hasValidEntryEndingAt(end: number): boolean {
    const entry = this.entries.at(end - 1)
    return (
      entry !== undefined &&
      endOf(entry) === end &&
      isPlausibleEntry(entry, this.#log) &&
      this.#isRecordInLog(entry)
    )
  }

  #isRecordInLog(entry: QueueEntry | undefined): boolean {
    if (!entry || entry.bytes <= 0) return false
    if (entry.bytes === FILLER_SIZE) return true
    const noted = this.#log.savedEnd(this)
    const savedEnd = noted?.lastRecordAt === entry.physicalOffset ? noted.queueOffset : undefined
    // An expired record cannot be read, so check the entry's offsets against the queue's saved end instead.
    const isLonger = savedEnd !== undefined && savedEnd < endOf(entry)
    if (isLonger && (entry.tagsCode === ANY_TAG || followsGap(this, entry))) return false
    return this.#log.holds(this, entry, savedEnd === endOf(entry))
  }

  /** End offset of the last entry whose record is durable. */
  #durableOffset(): number {
    const { durableEnd } = this.#log
    return firstIndex(
      this.flushedOffset,
      this.maxOffset,
      (index) => this.tail.recordEndOf(index) > durableEnd,
    )
  }

  /**
   * Makes room for one more entry in memory. The ring grows while it is small, or if it has
   * entries newer than the last checkpoint. Otherwise drops the older half, which is in the files.
   * Above a certain size, the files need not be durable: if they lose entries, the log still has
   * the records.
   */
  #makeRoom(): void {
    const { tail } = this
    if (tail.capacity >= TAIL_ENTRIES_MAX) this.#tryToFlush()
    const isKept = tail.capacity < UNSYNCED_ENTRIES_MAX && !this.#log.isRecovering
    const savedOffset = isKept ? this.#syncedOffset : this.flushedOffset
    const isHalfSaved = tail.countFrom(savedOffset) < tail.capacity / 2
    // Keep the newer half, because most readers are close to the end of the queue.
    if (tail.capacity >= TAIL_ENTRIES_KEPT && isHalfSaved) tail.keepLast(tail.capacity / 2)
  }

  /**
   * Flushes, but ignores disk errors. Entries stay in memory if the disk is full or their records are not durable. The
   * ring then grows until the log stops accepting messages or becomes durable.
   */
  #tryToFlush(): void {
    try {
      this.flush()
    } catch (error) {
      // Ignore disk errors here: the next periodic flush hits the same error and reports it.
      if (error instanceof MqError && !isOutOfFiles(error)) throw error
    }
  }

  /**
   * Fills the queue up to an offset beyond its end if the log has lost the records in between. The
   * filler entries point into the hole of the log or, if a damaged record does not show its queue,
   * to the previous record. Readers skip both.
   * @returns whether the gap was filled
   */
  #fillLostOffsets(queueOffset: number, physicalOffset: number): boolean {
    const last = this.maxOffset > beginOf(this) ? entryOf(this, this.maxOffset - 1) : undefined
    if (!last || last.bytes === FILLER_SIZE) return false
    const lost = this.#log.lostBetween(last.physicalOffset + last.bytes, physicalOffset)
    if (lost === undefined && last.physicalOffset < this.#log.minOffset) return false
    const { bytes, tagsCode } = lost === undefined ? last : { bytes: BLANK_BYTES, tagsCode: 0 }
    this.markUnverified(queueOffset - 1)
    while (this.maxOffset < queueOffset)
      this.append(this.maxOffset, lost ?? last.physicalOffset, bytes, tagsCode === ANY_TAG ? 0 : tagsCode)
    return true
  }

  /** Restarts the queue at an offset beyond its end. */
  #beginAt(queueOffset: number): void {
    this.entries.clear()
    this.#setEnd(queueOffset)
  }

  /** Truncates the queue at any offset. A batch that reaches beyond it has a damaged count, and is shortened. */
  #cutBefore(end: number): void {
    const last = end > beginOf(this) ? entryOf(this, end - 1) : undefined
    const first = last && endOf(last) > end ? Math.max(last.queueOffset, beginOf(this)) : end
    this.#cutTo(first)
    if (!last || first === end) return
    this.markUnverified(end - 1)
    this.append(first, last.physicalOffset, last.bytes, ANY_TAG, end - first)
  }

  #cutTo(end: number): void {
    this.tail.cutTo(end)
    this.times = undefined
    this.maxOffset = end
    this.nextOffset = end
    this.#logStartComputedAt = -1
    this.#lastRecordAt = -1
    this.#syncedOffset = Math.min(this.#syncedOffset, end)
    if (this.flushedOffset <= end) return
    this.flushedOffset = end
    this.#wipeStaleEntries()
  }

  /** Replaces everything after the last flushed entry in the files with zeros. */
  #wipeStaleEntries(): void {
    this.entries.truncate(this.flushedOffset)
    this.#hasStaleEntries = false
  }
}
