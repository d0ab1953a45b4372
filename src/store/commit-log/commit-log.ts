import type { Buffers } from '../../base/buffers.ts'
import { MqError } from '../../base/errors.ts'
import { Mutex } from '../../base/mutex.ts'
import { putInt32 } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES, type RecordDraft, RecordMagic } from '../../protocol/message/record-draft.ts'
import { type FileSequence, writeZeros } from '../files/file-sequence.ts'
import { type TailChunk, TailMemory } from './tail-memory.ts'
import { type LogPart, writeAgain } from './unsaved-copy.ts'

/** Written bytes are passed to the observer in batches of this size, while they are still in the CPU cache. */
const OBSERVER_BATCH_BYTES = 64 * 1024

/** Number of unsynced log bytes that triggers a sync, because they must all fit into the in-memory tail. */
const SYNC_DUE_BYTES = 16 * 1024 * 1024

/** Maximum number of preallocated bytes after the log end that a rollback keeps allocated. */
const KEPT_PREALLOCATION_MAX = 1024 * 1024

/** Observer that receives each written byte of a log once, in order, before the byte is durable. */
export interface LogWriteObserver {
  /** Receives a written log range. `source` has its bytes and begins at `sourceOffset`; undefined for padding. */
  written(source: Buffer | undefined, sourceOffset: number, from: number, end: number): void
  /** Called when the log was truncated at this offset. */
  cut(end: number): void
}

/** Bytes that go to one file in one write. */
interface FileWrite {
  readonly start: number
  readonly position: number
  readonly buffers: Buffer[]
  bytes: number
}

/**
 * Log of all messages of a broker, in RocketMQ's format: consecutive records in files of equal
 * size. No record crosses a file border. Appending encodes into memory; `writeSync` or `write`
 * passes the appended bytes to the kernel, once per turn of the event loop.
 *
 *     appended (`end`)  >=  written (`writtenEnd`)  >=  durable (`durableEnd`)
 */
export class CommitLog {
  readonly files: FileSequence
  readonly tail: TailMemory
  readonly #syncDueBytes: number
  /** Log offset after the last appended record, where the next record is written. */
  end = 0
  /** Log offset up to which the bytes were written to the files, but not necessarily synced. */
  writtenEnd = 0
  /** Offset up to which a datasync has confirmed the bytes. */
  durableEnd = 0
  /** Whether a datasync has failed. Nothing counts as durable until `writeAgain` has rewritten the unsynced bytes. */
  hasFailedSync = false
  observer: LogWriteObserver | undefined
  /** Log offset up to which disk blocks are preallocated beyond the end of the log. */
  allocatedEnd = 0
  /** Log offset up to which the written bytes were passed to the observer. */
  #observedEnd = 0
  #chunk: TailChunk | undefined
  #isWriting = false
  /** Lowest offset at which the log was truncated during the running datasync. */
  #cutEnd = Number.POSITIVE_INFINITY
  readonly #syncs = new Mutex()

  /** @param undurableBytesMax limit of unsynced bytes. Messages are refused beyond it, so syncs begin well before */
  constructor(
    files: FileSequence,
    tailBytesMax: number,
    largeBuffers?: Buffers,
    undurableBytesMax = Number.POSITIVE_INFINITY,
  ) {
    this.#syncDueBytes = Math.min(SYNC_DUE_BYTES, undurableBytesMax / 2)
    this.files = files
    this.tail = new TailMemory(tailBytesMax, largeBuffers)
  }

  /** Opens the log at the end found by recovery. */
  open(end: number, durableEnd: number): void {
    this.tail.clear()
    this.#chunk = undefined
    this.end = end
    this.writtenEnd = end
    this.durableEnd = durableEnd
    this.#observedEnd = end
    this.allocatedEnd = 0
  }

  /** Log offset of the oldest byte that is still stored. */
  get minOffset(): number {
    return this.files.firstOffset
  }

  /** Whether an asynchronous write is under way. */
  get isWriting(): boolean {
    return this.#isWriting
  }

  get unwrittenBytes(): number {
    return this.end - this.writtenEnd
  }

  /** Bytes not confirmed by a datasync yet. All of them are in memory. */
  get undurableBytes(): number {
    return this.end - this.durableEnd
  }

  /** Whether so many bytes are unsynced that a sync should begin at once, even with ASYNC_FLUSH. */
  get isSyncDue(): boolean {
    return this.undurableBytes > this.#syncDueBytes
  }

  /**
   * Written bytes that are not confirmed yet, from memory: after a failed datasync, the files may
   * no longer have them.
   */
  get unsaved(): LogPart[] {
    return this.tail.between(this.durableEnd, this.writtenEnd).map(({ base, buffer, used }) => {
      const offset = Math.max(base, this.durableEnd)
      return { offset, bytes: buffer.subarray(offset - base, Math.min(used, this.writtenEnd - base)) }
    })
  }

  /**
   * Makes room for `bytes` in one file. If they do not fit in the current file, ends it with an end-of-file marker.
   * @returns the log offset at which the bytes go
   * @throws MqError messageIllegal when they fit in no file; the disk's error when the next file cannot be created
   */
  reserve(bytes: number): number {
    this.#fitInFile(bytes)
    const chunk = this.#chunk
    // Eight bytes stay free in every chunk, because an end-of-file marker (blank) may have to follow.
    if (!chunk || chunk.used + bytes + BLANK_BYTES > chunk.buffer.length) {
      this.#chunk = this.tail.begin(this.end, bytes + BLANK_BYTES, this.durableEnd)
    }
    return this.end
  }

  /**
   * Encodes the record at the end of the log.
   * @returns its offset
   */
  append(draft: RecordDraft): number {
    const offset = this.reserve(draft.bytes)
    const chunk = this.#chunk as TailChunk
    const from = chunk.used
    chunk.used = draft.put(chunk.buffer, from, offset)
    this.end = offset + chunk.used - from
    return offset
  }

  /**
   * Appends encoded records without a copy. The log keeps the buffer, unless this throws.
   * @param buffer from `tail.lend`, with `BLANK_BYTES` free after the records
   * @returns the offset of the first record
   * @throws as `reserve`
   */
  adopt(buffer: Buffer, bytes: number): number {
    this.#fitInFile(bytes)
    this.#chunk = this.tail.adopt(this.end, buffer, this.durableEnd)
    this.#chunk.used = bytes
    this.end += bytes
    return this.end - bytes
  }

  /**
   * Appends replicated bytes unchanged: a complete record, or a part of the padding after a file's last record.
   * @throws MqError badSetting when they cross the end of a file; the disk's error when the next file cannot be created
   */
  appendBytes(bytes: Buffer, at: number, end: number): void {
    const { fileBytes } = this.files
    const count = end - at
    if (this.end - this.files.startOf(this.end) + count > fileBytes) {
      throw new MqError(
        'badSetting',
        `a record of the master crosses the end of a file of ${fileBytes} bytes: set mappedFileSizeCommitLog as on the master`,
      )
    }
    if (this.end >= this.files.endOffset) this.#beginFile()
    // A chunk holds bytes of only one file, so a new file needs a new chunk.
    let chunk = this.end === this.files.startOf(this.end) ? undefined : this.#chunk
    if (!chunk || chunk.used + count + BLANK_BYTES > chunk.buffer.length) {
      chunk = this.tail.begin(this.end, count + BLANK_BYTES, this.durableEnd)
      this.#chunk = chunk
    }
    bytes.copy(chunk.buffer, chunk.used, at, end)
    chunk.used += count
    this.end += count
  }

  /**
   * Copies the part of a range that is in memory into `target`.
   * @returns the number of bytes; 0 if they must be read from the files
   */
  copyRecent(target: Buffer, at: number, offset: number, end: number): number {
    const chunk = this.tail.find(offset)
    if (!chunk) return 0
    const from = offset - chunk.base
    return chunk.buffer.copy(target, at, from, Math.min(chunk.used, end - chunk.base))
  }

  /**
   * Passes all appended bytes to the kernel.
   * @throws the disk's error; call `rollBack` then
   */
  writeSync(): void {
    for (const segment of this.#unwrittenByFile()) {
      const file = this.files.fileAt(segment.start)
      let done = 0
      while (done < segment.bytes)
        done += file.writeSync(skipBytes(segment.buffers, done), segment.position + done)
    }
    this.#advanceWrittenEnd(this.end)
  }

  /** Passes the written bytes that the observer has not received yet to it. */
  notifyObserver(): void {
    const { observer, writtenEnd } = this
    let at = this.#observedEnd
    if (!observer || at >= writtenEnd) return
    this.#observedEnd = writtenEnd
    for (const { base, buffer, used } of this.tail.between(at, writtenEnd)) {
      if (at < base) observer.written(undefined, 0, at, base)
      const from = Math.max(at, base)
      at = Math.min(base + used, writtenEnd)
      if (from < at) observer.written(buffer, base, from, at)
    }
    if (at < writtenEnd) observer.written(undefined, 0, at, writtenEnd)
  }

  #advanceWrittenEnd(end: number): void {
    this.writtenEnd = end
    if (end - this.#observedEnd >= OBSERVER_BATCH_BYTES) this.notifyObserver()
  }

  /** Like `writeSync`, but asynchronous. Bytes appended in the meantime are left to the next write. */
  async write(): Promise<void> {
    const end = this.end
    this.#isWriting = true
    try {
      for (const segment of this.#unwrittenByFile()) {
        let done = 0
        while (done < segment.bytes) {
          done += await this.files.write(
            segment.start,
            skipBytes(segment.buffers, done),
            segment.position + done,
          )
        }
      }
      this.#advanceWrittenEnd(end)
    } finally {
      this.#isWriting = false
    }
  }

  /**
   * Removes the bytes that were appended but not written, and durably wipes what a failed write may
   * have left of them on disk. These messages are about to be rejected, and must not appear at a
   * later start, neither whole nor as the end of another record. A sync that fails here makes the
   * log suspect, like any other.
   * @param keepsBlocks whether to keep the allocated blocks, which another program could take
   * @throws the disk's error when nothing could be wiped
   */
  rollBack(keepsBlocks = false): void {
    this.tail.rollBack(this.writtenEnd)
    this.#chunk = undefined
    this.end = this.writtenEnd
    const ownedEnd = keepsBlocks ? this.allocatedEnd : 0
    this.allocatedEnd = 0
    this.allocatedEnd = this.#wipeKeepingBlocks(ownedEnd)
    try {
      if (this.files.has(this.end)) this.files.datasyncSync(this.files.startOf(this.end))
    } catch {
      // The next datasync reports this failure, and all unsynced bytes are then written again.
      this.hasFailedSync = true
    }
  }

  /**
   * Durably removes the bytes from an offset on, also written ones. No write may be under way.
   * @throws the disk's error
   */
  cutAt(end: number): void {
    this.writeSync()
    this.writtenEnd = end
    this.durableEnd = Math.min(this.durableEnd, end)
    this.#cutEnd = Math.min(this.#cutEnd, end)
    this.notifyObserver()
    this.#observedEnd = end
    try {
      this.rollBack()
    } finally {
      this.observer?.cut(end)
    }
    this.files.syncNames()
    this.#throwIfSyncFailed()
  }

  /**
   * Makes all written bytes durable. Calls run one after the other, so that a failure of one is not
   * reported as a success by another.
   * @returns the offset up to which the log is durable
   * @throws the disk's error; from then on MqError internal until `writeAgain`
   */
  datasync(): Promise<number> {
    return this.#syncs.run(() => this.#sync())
  }

  /**
   * Like `datasync`, but blocking, for rare events. Does not advance `durableEnd`.
   * @throws the disk's error
   */
  datasyncNow(): void {
    try {
      for (const start of this.#filesBetween(this.durableEnd, this.writtenEnd)) this.files.datasyncSync(start)
      this.files.syncNames()
    } catch (error) {
      this.hasFailedSync = true
      throw error
    }
  }

  /**
   * After a failed datasync, writes again what no datasync has confirmed. The next datasync is
   * reliable then. If the process is killed during this call, the files have lost these bytes: make
   * a copy before (`UnsavedCopy`).
   * @throws the disk's error
   */
  writeAgain(): void {
    // The sync may have failed only for the preallocated zeros after the log end, so remove them.
    if (this.durableEnd === this.writtenEnd) this.files.wipeAfter(this.writtenEnd)
    this.allocatedEnd = 0
    writeAgain(this.files, this.unsaved)
    this.hasFailedSync = false
  }

  /**
   * Replaces durable bytes of one file, also in memory. `datasyncOld` must follow.
   * @throws the disk's error
   */
  overwrite(bytes: Buffer, offset: number): void {
    this.files.writeSync(bytes, offset)
    for (const { base, buffer, used } of this.tail.between(offset, offset + bytes.length))
      bytes.copy(buffer.subarray(0, used), Math.max(offset - base, 0), Math.max(base - offset, 0))
  }

  /**
   * Syncs an older file after an in-place repair. Never runs during `datasync`, whose failure it could hide.
   * @throws the disk's error
   */
  async datasyncOld(offset: number): Promise<void> {
    const { files } = this
    const start = files.startOf(offset)
    if (start + files.fileBytes <= this.durableEnd) return files.datasync(start)
    return this.#syncs.run(() =>
      files.datasync(start).catch((error) => {
        this.hasFailedSync ||= Math.max(this.writtenEnd, this.allocatedEnd) > this.durableEnd
        throw error
      }),
    )
  }

  async #sync(): Promise<number> {
    this.#throwIfSyncFailed()
    const { writtenEnd } = this
    this.#cutEnd = Number.POSITIVE_INFINITY
    try {
      for (const start of this.#filesBetween(this.durableEnd, writtenEnd))
        if (start < this.#cutEnd) await this.files.datasync(start, true)
      // Check first, so that most syncs need no further promise.
      if (this.files.hasUnsyncedNames) await this.files.syncNamesAsync(true)
    } catch (error) {
      this.hasFailedSync = true
      throw error
    }
    // The kernel reports a sync failure only once, so check whether `rollBack` has received this sync's failure.
    this.#throwIfSyncFailed()
    const end = Math.min(writtenEnd, this.#cutEnd)
    // Notify the observer first, because durable bytes may be dropped from memory.
    if (end > this.#observedEnd) this.notifyObserver()
    if (end > this.durableEnd) this.durableEnd = end
    this.tail.onSynced(this.durableEnd)
    return end
  }

  /**
   * Preallocates `bytes` after the log end, within its file, so that no other program can take that disk space. Does
   * nothing while more than half of them are still allocated.
   * @throws the disk's error
   */
  allocateAhead(bytes: number): void {
    const { allocatedEnd, end, files } = this
    if (!files.has(end) || this.hasFailedSync || allocatedEnd - end > bytes / 2) return
    const start = files.startOf(end)
    const [from, to] = [Math.max(end, allocatedEnd), Math.min(end + bytes, start + files.fileBytes)]
    if (from >= to) return
    writeZeros(files.fileAt(start), to - from, from - start)
    this.allocatedEnd = to
  }

  /** Zeroes the log after `end`, but keeps its disk blocks up to `wantedEnd`. @returns the end of the kept blocks */
  #wipeKeepingBlocks(wantedEnd: number): number {
    const { end, files } = this
    const start = files.startOf(end)
    const bytes = Math.min(wantedEnd - end, start + files.fileBytes - 1 - end, KEPT_PREALLOCATION_MAX)
    let keptEnd = end
    if (bytes > 0 && files.has(end)) {
      files.truncate(end + bytes)
      try {
        keptEnd += files.fileAt(start).writeSync([Buffer.alloc(bytes)], end - start)
      } catch {
        // Overwriting needs free space on a copy-on-write file system. The truncation below also wipes the bytes.
      }
    }
    files.truncate(keptEnd)
    return keptEnd
  }

  #throwIfSyncFailed(): void {
    if (!this.hasFailedSync) return
    throw new MqError(
      'internal',
      `a disk sync failed; the log from offset ${this.durableEnd} must be written again first`,
    )
  }

  #fitInFile(bytes: number): void {
    const { fileBytes } = this.files
    if (bytes + BLANK_BYTES > fileBytes) {
      throw new MqError(
        'messageIllegal',
        `a record of ${bytes} bytes does not fit in a CommitLog file of ${fileBytes}`,
      )
    }
    const inFile = this.files.isEmpty ? fileBytes : this.end - this.files.startOf(this.end)
    const isAtFileEnd = this.end >= this.files.endOffset
    if (isAtFileEnd) this.#beginFile()
    else if (inFile + bytes + BLANK_BYTES > fileBytes) this.roll()
  }

  #beginFile(): void {
    const isFirst = this.files.isEmpty
    this.files.create(this.files.startOf(this.end))
    // Sync the first file's name now. If only a later file survived a crash, the log's start would be unknown.
    if (isFirst) this.files.syncNames()
  }

  /** Ends the current file with an end-of-file marker and starts the next. No effect if that cannot be created. */
  roll(): void {
    const next = this.files.startOf(this.end) + this.files.fileBytes
    if (next === this.files.endOffset) this.files.create(next)
    let chunk = this.#chunk
    if (!chunk) {
      chunk = this.tail.begin(this.end, BLANK_BYTES, this.durableEnd)
    }
    putInt32(chunk.buffer, chunk.used, next - this.end)
    putInt32(chunk.buffer, chunk.used + 4, RecordMagic.BLANK)
    chunk.used += BLANK_BYTES
    this.#chunk = undefined
    this.end = next
  }

  #filesBetween(from: number, end: number): number[] {
    const { endOffset, fileBytes, firstOffset } = this.files
    const starts: number[] = []
    const last = Math.min(end, endOffset)
    for (let start = Math.max(this.files.startOf(from), firstOffset); start < last; start += fileBytes)
      starts.push(start)
    return starts
  }

  /** The unwritten bytes, grouped by file. */
  #unwrittenByFile(): FileWrite[] {
    const segments: FileWrite[] = []
    for (const chunk of this.tail.between(this.writtenEnd, this.end)) {
      const from = Math.max(chunk.base, this.writtenEnd)
      const part = chunk.buffer.subarray(from - chunk.base, chunk.used)
      const start = this.files.startOf(from)
      const last = segments.at(-1)
      if (last?.start === start) {
        last.buffers.push(part)
        last.bytes += part.length
      } else segments.push({ start, position: from - start, buffers: [part], bytes: part.length })
    }
    return segments
  }
}

/** Returns the buffers without their first `bytes`. */
function skipBytes(buffers: Buffer[], bytes: number): Buffer[] {
  if (bytes === 0) return buffers
  const rest: Buffer[] = []
  let toSkip = bytes
  for (const buffer of buffers) {
    if (toSkip >= buffer.length) toSkip -= buffer.length
    else {
      rest.push(buffer.subarray(toSkip))
      toSkip = 0
    }
  }
  return rest
}
