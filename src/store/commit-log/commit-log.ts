import type { Buffers } from '../../base/buffers.ts'
import { MqError } from '../../base/errors.ts'
import { putInt32 } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES, type RecordDraft, RecordMagic } from '../../protocol/message/record-draft.ts'
import { type FileSequence, writeZeros } from '../files/file-sequence.ts'
import { type TailChunk, TailMemory } from './tail-memory.ts'
import { type LogPart, writeAgain } from './unsaved-copy.ts'

/** Written bytes that are collected for the observer. They are still in the processor's cache then. */
const SHOWN_BYTES = 64 * 1024

/** Unsynced bytes stay in memory. More than this would outgrow that of the tail. */
const SYNC_DUE_BYTES = 16 * 1024 * 1024

/** Maximum size of the blocks after the end that a rollback keeps. */
const KEPT_BYTES_MAX = 1024 * 1024

/** Gets each written byte of a log once, in order, before it is durable. */
export interface WrittenBytes {
  /** @param source has the range, and begins at log offset `sourceOffset`. Undefined for the zeros that end a file */
  written(source: Buffer | undefined, sourceOffset: number, from: number, end: number): void
  /** The bytes from this offset on were removed. */
  cut(end: number): void
}

/** Bytes that go to one file in one write. */
interface Segment {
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
  /** End offset of the last appended record: where the next record or blank is written. */
  end = 0
  /** Offset up to which the kernel has the bytes. */
  writtenEnd = 0
  /** Offset up to which a datasync has confirmed the bytes. */
  durableEnd = 0
  /**
   * Whether a datasync has failed and its bytes were not written again yet. Nothing is confirmed
   * until `writeAgain`.
   */
  isSuspect = false
  observer: WrittenBytes | undefined
  /** Offset up to which the disk has allocated the blocks after `end`. See `allocateAhead`. */
  allocatedEnd = 0
  /** Offset up to which the observer has the bytes. */
  #shownEnd = 0
  #chunk: TailChunk | undefined
  #isWriting = false
  /** Lowest offset at which the log was cut during the datasync under way. */
  #cutEnd = Number.POSITIVE_INFINITY
  /** The datasync under way. */
  #syncing: Promise<void> | undefined

  /** @param undurableBytesMax messages are refused beyond this, so a sync must begin well before */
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
    this.#shownEnd = end
    this.allocatedEnd = 0
  }

  /** Offset of the first byte that is kept. */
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

  /** Whether a sync should begin at once, also if messages are confirmed without it. */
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
   * Makes room for `bytes` in one file. If they do not fit in the current file, ends it with a
   * blank.
   * @returns the offset at which the bytes go
   * @throws MqError messageIllegal when they fit in no file; the disk's error when the next file
   *   cannot be created
   */
  reserve(bytes: number): number {
    this.#fitInFile(bytes)
    const chunk = this.#chunk
    // eight bytes stay free in every chunk: a blank may have to follow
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
   * Appends bytes of another machine's log as they are: a whole record, or a part of what follows
   * the last record of a file.
   * @throws MqError badSetting when they cross the end of a file; the disk's error when the next
   *   file cannot be created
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
    // a chunk has bytes of one file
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
    for (const segment of this.#segments()) {
      const file = this.files.fileAt(segment.start)
      let done = 0
      while (done < segment.bytes)
        done += file.writeSync(skip(segment.buffers, done), segment.position + done)
    }
    this.#wrote(this.end)
  }

  /** Passes the written bytes to the observer that it lacks. */
  showWritten(): void {
    const { observer, writtenEnd } = this
    let at = this.#shownEnd
    if (!observer || at >= writtenEnd) return
    this.#shownEnd = writtenEnd
    for (const { base, buffer, used } of this.tail.between(at, writtenEnd)) {
      if (at < base) observer.written(undefined, 0, at, base)
      const from = Math.max(at, base)
      at = Math.min(base + used, writtenEnd)
      if (from < at) observer.written(buffer, base, from, at)
    }
    if (at < writtenEnd) observer.written(undefined, 0, at, writtenEnd)
  }

  #wrote(end: number): void {
    this.writtenEnd = end
    if (end - this.#shownEnd >= SHOWN_BYTES) this.showWritten()
  }

  /**
   * Like `writeSync`, but asynchronous. Bytes appended in the meantime are left to the next write.
   */
  async write(): Promise<void> {
    const end = this.end
    this.#isWriting = true
    try {
      for (const segment of this.#segments()) {
        let done = 0
        while (done < segment.bytes) {
          done += await this.files.write(segment.start, skip(segment.buffers, done), segment.position + done)
        }
      }
      this.#wrote(end)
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
    this.allocatedEnd = this.#wipeKeeping(ownedEnd)
    try {
      if (this.files.has(this.end)) this.files.datasyncSync(this.files.startOf(this.end))
    } catch {
      // the next datasync reports this, and everything is written again
      this.isSuspect = true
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
    this.showWritten()
    this.#shownEnd = end
    try {
      this.rollBack()
    } finally {
      this.observer?.cut(end)
    }
    this.files.syncNames()
    this.#checkNotSuspect()
  }

  /**
   * Makes all written bytes durable. Calls run one after the other, so that a failure of one is not
   * reported as a success by another.
   * @returns the offset up to which the log is durable
   * @throws the disk's error; from then on MqError internal until `writeAgain`
   */
  async datasync(): Promise<number> {
    while (this.#syncing) await this.#syncing
    const result = this.#sync()
    const finished = (): void => {
      this.#syncing = undefined
    }
    this.#syncing = result.then(finished, finished)
    return result
  }

  /**
   * Like `datasync`, but blocking, for rare events. `durableEnd` stays.
   * @throws the disk's error
   */
  datasyncNow(): void {
    try {
      for (const start of this.#filesBetween(this.durableEnd, this.writtenEnd)) this.files.datasyncSync(start)
      this.files.syncNames()
    } catch (error) {
      this.isSuspect = true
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
    // the sync may have failed for the zeros that were allocated ahead
    if (this.durableEnd === this.writtenEnd) this.files.wipeAfter(this.writtenEnd)
    this.allocatedEnd = 0
    writeAgain(this.files, this.unsaved)
    this.isSuspect = false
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
   * Syncs the file with this durable offset. It takes turns with `datasync`, whose failure it could hide.
   * @throws the disk's error
   */
  async datasyncOld(offset: number): Promise<void> {
    const { files } = this
    const start = files.startOf(offset)
    if (start + files.fileBytes <= this.durableEnd) return files.datasync(start)
    while (this.#syncing) await this.#syncing
    const result = files.datasync(start)
    const finished = (hasFailed: boolean): void => {
      this.isSuspect ||= hasFailed && Math.max(this.writtenEnd, this.allocatedEnd) > this.durableEnd
      this.#syncing = undefined
    }
    this.#syncing = result.then(
      () => finished(false),
      () => finished(true),
    )
    return result
  }

  async #sync(): Promise<number> {
    this.#checkNotSuspect()
    const { writtenEnd } = this
    this.#cutEnd = Number.POSITIVE_INFINITY
    try {
      for (const start of this.#filesBetween(this.durableEnd, writtenEnd))
        if (start < this.#cutEnd) await this.files.datasync(start, true)
      this.files.syncNames()
    } catch (error) {
      this.isSuspect = true
      throw error
    }
    // the kernel reports each failure once: `rollBack` may have received one that belongs to this
    // call
    this.#checkNotSuspect()
    const end = Math.min(writtenEnd, this.#cutEnd)
    // memory may drop durable bytes
    if (end > this.#shownEnd) this.showWritten()
    if (end > this.durableEnd) this.durableEnd = end
    this.tail.saved(this.durableEnd)
    return end
  }

  /**
   * Allocates the blocks after `end`, within its file, so that no other program can take them. Does nothing while more than
   * half of them are allocated.
   * @throws the disk's error
   */
  allocateAhead(bytes: number): void {
    const { allocatedEnd, end, files } = this
    if (!files.has(end) || this.isSuspect || allocatedEnd - end > bytes / 2) return
    const start = files.startOf(end)
    const [from, to] = [Math.max(end, allocatedEnd), Math.min(end + bytes, start + files.fileBytes)]
    if (from >= to) return
    writeZeros(files.fileAt(start), to - from, from - start)
    this.allocatedEnd = to
  }

  /** Wipes all after `end`, but keeps the blocks before an offset, within one file. @returns the end of those kept */
  #wipeKeeping(wantedEnd: number): number {
    const { end, files } = this
    const start = files.startOf(end)
    const bytes = Math.min(wantedEnd - end, start + files.fileBytes - 1 - end, KEPT_BYTES_MAX)
    let keptEnd = end
    if (bytes > 0 && files.has(end)) {
      files.truncate(end + bytes)
      try {
        keptEnd += files.fileAt(start).writeSync([Buffer.alloc(bytes)], end - start)
      } catch {
        // a copy-on-write file system needs space for this. Truncating wipes the bytes too
      }
    }
    files.truncate(keptEnd)
    return keptEnd
  }

  #checkNotSuspect(): void {
    if (!this.isSuspect) return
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
    // a later file must never exist without the first: the start of the log would be unknown
    if (isFirst) this.files.syncNames()
  }

  /**
   * Ends the current file with a blank and begins the next. Changes nothing if the next file cannot
   * be created.
   */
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
    return this.files.starts.filter((start) => start < end && start + this.files.fileBytes > from)
  }

  /** The unwritten bytes, grouped by file. */
  #segments(): Segment[] {
    const segments: Segment[] = []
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
function skip(buffers: Buffer[], bytes: number): Buffer[] {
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
