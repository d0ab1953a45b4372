import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Disk, Logger } from '../../base/host.ts'
import { pushAll } from '../../base/lists.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import type { IndexFile } from './index-file.ts'
import { IndexFolder, type IndexFolderParts } from './index-folder.ts'
import { type IndexKeys, indexHash, topicKeyHash, topicTagHash } from './index-keys.ts'
import { packIndexFile } from './index-packing.ts'
import { ENTRY_BYTES, type IndexHit, type IndexPeriod } from './index-search.ts'

/**
 * Maximum number of full files that wait for a flush. Beyond it, the oldest is written
 * synchronously, which limits the memory in use.
 */
const UNFLUSHED_FULL_FILES_MAX = 4

const WRITES_PER_SLICE = 64

/** Interval at which a rebuild or compaction of the index polls whether a running flush has ended. */
const FLUSH_POLL_MS = 50

/** State up to which the index is durable. Saved with the store's positions. */
export interface IndexPosition {
  /** Name of the newest file; '' when there is none. */
  readonly file: string
  readonly nextEntry: number
  /** Log offset of the last indexed message. */
  readonly endOffset: number
  readonly endMs: number
  /** Log offset below which all messages are indexed, including those without a key. */
  readonly logEnd: number
}

export interface IndexQuery extends IndexPeriod {
  readonly topic: string
  readonly key: string
  /** Whether `key` is a tag. */
  readonly isTag?: boolean
  readonly countMax: number
}

/**
 * Hash index of all keys of a store: a list of `IndexFile`s, the last of which takes new entries. A
 * disk error stops the index, not the store: `reopen` restores its last durable state, and
 * `IndexCatchUp` adds the missing messages from the log.
 */
export class IndexService {
  /** Why the index takes no entries now; undefined while it works. */
  failure: string | undefined
  readonly #disk: Disk
  readonly #clock: Clock
  readonly #log: Logger
  readonly #folder: IndexFolder
  readonly #logFileBytes: number
  #packCount = 0
  /** The open index files, oldest first. */
  #files: IndexFile[] = []
  #isFlushing = false
  #position = NO_POSITION

  constructor(parts: IndexFolderParts) {
    this.#logFileBytes = parts.logFileBytes ?? 0
    this.#disk = parts.disk
    this.#clock = parts.clock
    this.#log = parts.log
    this.#folder = new IndexFolder(parts)
  }

  /**
   * Opens the files as they were at `position`. Later entries are dropped; the caller adds them
   * again from the log. Without a position, all files are kept after a clean stop (of RocketMQ),
   * and deleted after a crash. If one file is unreadable, all are deleted and built again.
   */
  open(position: IndexPosition | undefined, isCrash: boolean): void {
    try {
      this.#open(position, isCrash)
    } catch (error) {
      if (!(error instanceof MqError)) {
        this.#fail(error)
        return
      }
      this.#log.warn({ error: error.message }, 'the key index is unreadable; rebuilding it from the log')
      this.clear()
    }
    this.#position = this.#positionAt(this.nextOffset)
  }

  /**
   * Restores the last durable state after a failure.
   * @throws the disk's error
   */
  reopen(): void {
    if (this.#isFlushing) throw new MqError('busy', 'a flush of the index is under way')
    const position = this.#position
    const doubtful = this.#files.find(({ hasFailedSync }) => hasFailedSync)
    this.close()
    if (doubtful)
      for (const name of this.#folder.names())
        if (name >= this.#folder.nameOf(doubtful)) this.#folder.delete(name)
    this.#open(position, true)
  }

  /** The open index files, oldest first. */
  get files(): readonly IndexFile[] {
    return this.#files
  }

  /**
   * Deletes a damaged file and all later ones. `IndexCatchUp` then adds their messages again.
   * @throws the disk's error
   */
  async rebuildFrom(file: IndexFile, damage: string): Promise<void> {
    while (this.#isFlushing && !file.isClosed) await this.#sleepPollInterval()
    if (!file.isClosed) this.flushSync(this.#position.logEnd)
    if (file.isClosed || this.failure !== undefined) return
    for (const later of this.#files.splice(this.#files.indexOf(file))) later.close()
    this.#resetPosition()
    this.#fail(new MqError('storeUnreadable', `${file.path} is damaged: ${damage}`))
    this.reopen()
  }

  /**
   * Stops the index, and truncates it before a log offset. `IndexCatchUp` then adds the rest again.
   * @throws MqError busy during a flush; the disk's error
   */
  goBackTo(offset: number): void {
    this.failure ??= 'it lacks the keys of repaired messages'
    this.reopen()
    this.cutAfter(offset)
  }

  get isFlushing(): boolean {
    return this.#isFlushing
  }

  /** Called when the index has caught up with the log. It takes new entries again. */
  recovered(): void {
    this.failure = undefined
  }

  /** Log offset from which on messages may be missing in the index. */
  get nextOffset(): number {
    const { file, nextEntry, logEnd } = this.#position
    if (!this.#files.some((each) => each.nextEntry > 1)) return logEnd
    const isUnchanged = file === this.#newestName && nextEntry === this.#files.at(-1)?.nextEntry
    // If later index files are gone, index the last message again, because some of its keys may have been in them.
    return Math.max(isUnchanged ? this.endOffset : this.endOffset + 1, logEnd)
  }

  /** Adds the keys of a message. Messages must come in the order of the log. */
  put(hashes: Int32Array, at: number, count: number, physicalOffset: number, storedMs: number): void {
    if (this.failure !== undefined) return
    try {
      this.putAgain(hashes, at, count, physicalOffset, storedMs)
    } catch (error) {
      this.#fail(error)
      this.#dropUnsaved()
    }
  }

  /** Preloads the hash slots of these keys, because adding thousands of keys in one turn must not wait for reads. */
  prepare({ count, hashes }: IndexKeys): void {
    const newest = this.#files.at(-1)
    if (this.failure !== undefined || !newest || newest.isFull) return
    try {
      for (let i = 0; i < count; i++) newest.prepare(hashes[i] as number)
    } catch (error) {
      this.#fail(error)
      this.#dropUnsaved()
    }
  }

  /**
   * Adds the keys of a message while the index catches up with the log after a failure.
   * @throws the disk's error
   */
  putAgain(hashes: Int32Array, at: number, count: number, physicalOffset: number, storedMs: number): void {
    for (let i = 0; i < count; i++)
      this.#writableFile().put(hashes[at + i] as number, physicalOffset, storedMs)
  }

  /** Log offset of the last indexed message. */
  get endOffset(): number {
    return this.#files.at(-1)?.endOffset ?? 0
  }

  get endMs(): number {
    return this.#files.at(-1)?.endMs ?? 0
  }

  /** End time of the newest file that is full and durable; 0 when there is none. */
  get fullEndMs(): number {
    return this.#files.findLast((file) => file.isFull && !file.isDirty)?.endMs ?? 0
  }

  /** State up to which the index is durable. May be saved once the log is durable up to there too. */
  get position(): IndexPosition {
    return this.#position
  }

  /**
   * Returns log offsets of messages that may have the key, newest first. Hashes collide, so the
   * caller must compare topic and key.
   */
  async query(query: IndexQuery): Promise<IndexHit[]> {
    const topicHash = topicKeyHash(query.topic)
    const hash = indexHash(javaHashCode(query.key, query.isTag ? topicTagHash(topicHash) : topicHash))
    const hits: IndexHit[] = []
    const packCount = this.#packCount
    for (const file of [...this.#files].reverse()) {
      if (!file.overlapsPeriod(query) || file.isClosed) continue
      try {
        pushAll(hits, await file.select(hash, query, query.countMax - hits.length))
      } catch (error) {
        // Ignore the error if the file was closed because it expired during the read.
        if (!file.isClosed) throw error
      }
      if (hits.length >= query.countMax) break
    }
    return packCount === this.#packCount ? hits : this.query(query)
  }

  /**
   * Makes all current entries durable.
   * @param logEnd log offset below which all messages were added
   */
  async flush(logEnd: number): Promise<void> {
    if (this.failure !== undefined || this.#isFlushing) return
    const position = this.#positionAt(logEnd)
    this.#isFlushing = true
    try {
      for (const file of this.#files.filter(({ isDirty }) => isDirty)) await this.#flushFile(file)
      if (this.#hasNewNames) await this.#folder.syncAsync()
      if (this.failure === undefined) this.#position = position
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#isFlushing = false
    }
    if (this.failure !== undefined) this.#dropUnsaved()
  }

  /** Like `flush`, but synchronous. */
  flushSync(logEnd: number): void {
    if (this.failure !== undefined) return
    try {
      for (const file of this.#files) if (file.isDirty) file.flushSync()
      if (this.#hasNewNames) this.#folder.sync()
      this.#position = this.#positionAt(logEnd)
    } catch (error) {
      this.#fail(error)
    }
  }

  /**
   * Marks the newest file as full, so that it can be deleted soon, if it has too many hash slots or its entries exceed
   * both `bytes` and the slots' size. Only for a store with segments: RocketMQ cannot read the files after it.
   */
  endFileAbove(bytes: number): void {
    this.#folder.isNarrow = true
    this.#files.at(-1)?.markFullIfAbove(bytes, this.#folder.narrowShape.slotCount)
  }

  /**
   * Deletes expired index files in a store with segments, even the newest. A newest file that is partly expired, or
   * spans more than a log file, is marked as full instead. If a start finds its file deleted, it indexes the log again.
   */
  async trim(minOffset: number, bytes: number): Promise<void> {
    this.#folder.isNarrow = true
    await this.deleteBefore(minOffset)
    const newest = this.#files.at(-1)
    if (!newest) return
    if (newest.beginOffset < Math.max(minOffset, newest.endOffset - this.#logFileBytes))
      this.endFileAbove(bytes)
    const isInUse = this.#isFlushing || this.failure !== undefined || this.#files.length > 1
    if (isInUse || newest.endOffset >= minOffset) return
    this.#folder.retire(this.#newestName)
    this.#position = { ...NO_POSITION, logEnd: this.#position.logEnd }
    await this.#deleteOldest(minOffset)
  }

  /** Size of all entries. */
  get entryBytes(): number {
    return this.#files.reduce((sum, { nextEntry }) => sum + (nextEntry - 1) * ENTRY_BYTES, 0)
  }

  /**
   * Replaces the oldest file by a copy with fewer slots and no expired entries, if that frees enough. Call `trim`
   * first.
   * @throws the disk's error
   */
  async pack(minOffset: number, freedBytesMin: number): Promise<void> {
    const [file] = this.#files
    const { copyPath: path, narrowShape: shape } = this.#folder
    this.#folder.deleteCopy()
    if (!file?.isFull || file.isDirty || file.endOffset < minOffset) return
    const slices = new WorkSlices(this.#clock, WRITES_PER_SLICE * STEPS_PER_CLOCK_READ)
    const packing = { disk: this.#disk, slices, path, shape, minOffset, freedBytesMin }
    try {
      const outcome = await packIndexFile(file, packing)
      if (outcome === 'damaged') await this.rebuildFrom(file, 'its entries are out of order')
      if (outcome !== 'copied') return
      while (this.#isFlushing && !file.isClosed) await this.#sleepPollInterval()
      if (!file.isClosed && this.failure === undefined) this.#replaceOldest(file)
    } finally {
      this.#folder.deleteCopy()
    }
  }

  #replaceOldest(file: IndexFile): void {
    const folder = this.#folder
    this.#packCount++
    try {
      const copy = folder.replace(file)
      copy.markFullIfAbove(0, 0)
      this.#files[0] = copy
      if (this.#position.file === folder.nameOf(file))
        this.#position = this.#positionAt(this.#position.logEnd, copy)
    } catch (error) {
      this.#fail(error)
      this.#dropUnsaved()
    }
  }

  #sleepPollInterval(): Promise<void> {
    return new Promise((resolve) => this.#clock.after(FLUSH_POLL_MS, resolve))
  }

  /** Deletes the files that have only messages before `minOffset`. The newest file is kept. */
  async deleteBefore(minOffset: number): Promise<void> {
    while (this.#files.length > 1 && (this.#files[0] as IndexFile).endOffset < minOffset)
      await this.#deleteOldest(minOffset)
  }

  async #deleteOldest(minOffset: number): Promise<void> {
    const oldest = this.#files.shift() as IndexFile
    oldest.close()
    await this.#disk.unlink(oldest.path)
    this.#log.info({ path: oldest.path, minOffset }, 'deleted an index file whose messages have expired')
  }

  /**
   * Deletes the files with messages at or after the end of the log, which was cut. Their remaining
   * messages are indexed again.
   * @returns whether the index has gone back
   */
  cutAfter(logEnd: number): boolean {
    const hasLater = this.#files.some((file) => file.nextEntry > 1 && file.endOffset >= logEnd)
    if (!hasLater && this.#position.logEnd <= logEnd) return false
    while (hasLater && this.endOffset >= logEnd && this.#files.length > 0) {
      const newest = this.#files.pop() as IndexFile
      newest.close()
      this.#folder.delete(this.#folder.nameOf(newest))
    }
    this.#resetPosition()
    // Sync the deletions: a file that reappeared after a power loss would pass for the index of newer messages.
    if (hasLater) this.#folder.sync()
    return true
  }

  /** Deletes all files, open or not: everything will be indexed again, or the log they belong to is gone. */
  clear(): void {
    this.close()
    for (const name of this.#folder.names()) this.#folder.delete(name)
    this.#position = NO_POSITION
  }

  /** Closes the files. Call `flushSync` before. */
  close(): void {
    for (const file of this.#files) file.close()
    this.#files = []
  }

  #open(position: IndexPosition | undefined, isCrash: boolean): void {
    this.#position = position ?? NO_POSITION
    this.#folder.hasNewNames = isCrash
    if (position === undefined && isCrash) {
      this.clear()
      return
    }
    this.#folder.adoptShape()
    for (const name of this.#folder.names()) {
      if (position && name > position.file) this.#folder.delete(name)
      else this.#files.push(this.#folder.open(name))
    }
    if (position === undefined) return
    const newest = this.#files.at(-1)
    // The newest files are missing, as after a failed sync. Their messages are indexed again after the remaining ones.
    if (this.#newestName !== position.file) this.#resetPosition()
    else if (newest && (isCrash || newest.nextEntry !== position.nextEntry)) newest.rewind(position)
    this.#endIfOutdated()
  }

  /** Moves the index's checkpoint position back to the end of the index files that still exist. */
  #resetPosition(): void {
    this.#folder.retire(this.#position.file)
    this.#position = this.#positionAt(0)
    this.#endIfOutdated()
  }

  /** Marks the newest file as full if a checkpoint may name a later file: recovery could not roll this one back. */
  #endIfOutdated(): void {
    const newest = this.#files.at(-1)
    if (newest && this.#folder.isOutdated(newest)) newest.markFullIfAbove(0, 0)
  }

  #writableFile(): IndexFile {
    const newest = this.#files.at(-1)
    if (newest && !newest.isFull) return newest
    this.#limitUnflushedFiles()
    const next = this.#folder.createAfter(newest)
    this.#files.push(next)
    return next
  }

  async #flushFile(file: IndexFile): Promise<void> {
    // The file's messages have expired while other files were flushed.
    if (file.isClosed) return
    await file.flush(new WorkSlices(this.#clock, WRITES_PER_SLICE * STEPS_PER_CLOCK_READ))
    if (file.isFull && !file.isDirty) file.release()
  }

  /**
   * Full files are written by the next asynchronous flush. If they are created faster than that,
   * writes the oldest synchronously.
   */
  #limitUnflushedFiles(): void {
    const unflushed = this.#files.filter(({ isDirty }) => isDirty)
    const [oldest] = unflushed
    if (!oldest || unflushed.length <= UNFLUSHED_FULL_FILES_MAX) return
    oldest.flushSync()
    oldest.release()
  }

  get #hasNewNames(): boolean {
    return this.#folder.hasNewNames && this.#files.length > 0
  }

  #positionAt(logEnd: number, newest = this.#files.at(-1)): IndexPosition {
    if (!newest) return { ...NO_POSITION, logEnd }
    const { nextEntry, endOffset, endMs } = newest
    return { file: this.#folder.nameOf(newest), nextEntry, endOffset, endMs, logEnd }
  }

  /** Name of the newest file; '' when there is none. */
  get #newestName(): string {
    return this.#folder.nameOf(this.#files.at(-1))
  }

  /**
   * Restores the last durable state at once after a failure: on a full disk, the partly written
   * data uses space that others need.
   */
  #dropUnsaved(): void {
    if (this.#isFlushing) return
    try {
      this.reopen()
    } catch (error) {
      this.#log.warn({ error: messageOf(error) }, 'the key index cannot be restored yet; retrying')
    }
  }

  #fail(error: unknown): void {
    this.failure = messageOf(error)
    this.#log.error(
      { error: this.failure },
      'the key index takes no entries until it has caught up with the log',
    )
  }
}

const NO_POSITION: IndexPosition = { file: '', nextEntry: 1, endOffset: 0, endMs: 0, logEnd: 0 }
