import { temporaryOf } from '../../base/atomic-file.ts'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Disk, Logger } from '../../base/host.ts'
import { pushAll } from '../../base/lists.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import type { EntryChecksums } from '../files/entry-checksums.ts'
import { foundShape } from './found-shape.ts'
import { IndexFile, type IndexShape, narrowShape } from './index-file.ts'
import type { IndexKeys } from './index-keys.ts'
import { indexHash, topicKeyHash, topicTagHash } from './index-keys.ts'
import { packIndexFile } from './index-packing.ts'
import { ENTRY_BYTES, type IndexHit, type IndexPeriod } from './index-search.ts'

/**
 * Maximum number of full files that wait for a flush. Beyond it, the oldest is written
 * synchronously, which limits the memory in use.
 */
const UNFLUSHED_FULL_MAX = 4

const WRITES_PER_SLICE = 64

/** How often a rebuild or `pack` looks whether a flush has ended. */
const FLUSH_POLL_MS = 50

/** State up to which the index is durable. Saved with the store's positions. */
export interface IndexPosition {
  /** Name of the newest file; '' when there is none. */
  readonly file: string
  readonly nextEntry: number
  /** Offset of the last message with a key. */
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
  readonly #dir: string
  readonly #checksums: EntryChecksums | undefined
  readonly #logFileBytes: number
  #shape: IndexShape
  /** Whether new files have the `narrowShape`. */
  #isNarrow = false
  /** The last name that was given up. A saved position may have it, so new files need later names. */
  #trimmedName = ''
  #packCount = 0
  /** Oldest first. */
  #files: IndexFile[] = []
  #isFlushing = false
  /**
   * Whether files were created since the last sync of the folder, by this process or by one that
   * was killed.
   */
  #hasNewNames = false
  #position = NO_POSITION

  constructor(parts: {
    disk: Disk
    clock: Clock
    log: Logger
    dir: string
    shape: IndexShape
    logFileBytes?: number
    checksums?: EntryChecksums
  }) {
    this.#logFileBytes = parts.logFileBytes ?? 0
    this.#checksums = parts.checksums
    this.#disk = parts.disk
    this.#clock = parts.clock
    this.#log = parts.log
    this.#dir = parts.dir
    this.#shape = parts.shape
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
    const doubtful = this.#files.find(({ isInDoubt }) => isInDoubt)
    this.close()
    if (doubtful)
      for (const name of this.#names()) if (this.#pathOf(name) >= doubtful.path) this.#delete(name)
    this.#open(position, true)
  }

  /** Oldest first. */
  get files(): readonly IndexFile[] {
    return this.#files
  }

  /**
   * Deletes a damaged file and all later ones. `IndexCatchUp` then adds their messages again.
   * @throws the disk's error
   */
  async rebuildFrom(file: IndexFile, damage: string): Promise<void> {
    while (this.#isFlushing && !file.isClosed) await this.#pause()
    if (!file.isClosed) this.flushSync(this.#position.logEnd)
    if (file.isClosed || this.failure !== undefined) return
    for (const later of this.#files.splice(this.#files.indexOf(file))) later.close()
    this.#resetPosition()
    this.#fail(new MqError('storeUnreadable', `${file.path} is damaged: ${damage}`))
    this.reopen()
  }

  /**
   * Stops the index, and lets it end before a log offset. `IndexCatchUp` then adds the rest again.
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
    // if later files are gone, the last message may have lost some of its keys with them: it is
    // indexed again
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

  /** Loads what `put` needs for these keys, because it may get thousands of keys in one turn. */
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
   * Like `put`, for catching up with the log.
   * @throws the disk's error
   */
  putAgain(hashes: Int32Array, at: number, count: number, physicalOffset: number, storedMs: number): void {
    for (let i = 0; i < count; i++) this.#writable().put(hashes[at + i] as number, physicalOffset, storedMs)
  }

  /** Offset of the last message with a key. */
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

  /**
   * State up to which the index is durable. May be saved once the log is durable up to there too.
   */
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
      if (!file.isInTime(query) || file.isClosed) continue
      try {
        pushAll(hits, await file.select(hash, query, query.countMax - hits.length))
      } catch (error) {
        // the file may have expired during the read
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
      this.#syncNames()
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
      this.#syncNames()
      this.#position = this.#positionAt(logEnd)
    } catch (error) {
      this.#fail(error)
    }
  }

  /**
   * Ends the newest file if it is not narrow, or if its entries exceed this size and that of its slots, so that it can
   * be deleted soon. Only for a store that has sorted its log: RocketMQ cannot read the files that follow.
   */
  endFileAbove(bytes: number): void {
    this.#isNarrow = true
    this.#files.at(-1)?.endAbove(bytes, this.#narrowShape.slotCount)
  }

  /**
   * Like `deleteBefore`, for a store that has sorted its log. Also deletes the newest file, or calls `endFileAbove` if
   * it is partly dead or spans more than a log file.
   * A start whose position names the deleted file indexes the log again.
   */
  async trim(minOffset: number, bytes: number): Promise<void> {
    this.#isNarrow = true
    await this.deleteBefore(minOffset)
    const newest = this.#files.at(-1)
    if (!newest) return
    if (newest.beginOffset < Math.max(minOffset, newest.endOffset - this.#logFileBytes))
      this.endFileAbove(bytes)
    const isInUse = this.#isFlushing || this.failure !== undefined || this.#files.length > 1
    if (isInUse || newest.endOffset >= minOffset) return
    this.#trimmedName = this.#newestName
    this.#position = { ...NO_POSITION, logEnd: this.#position.logEnd }
    await this.#deleteOldest(minOffset)
  }

  /** Size of all entries. */
  get entryBytes(): number {
    return this.#files.reduce((sum, { nextEntry }) => sum + (nextEntry - 1) * ENTRY_BYTES, 0)
  }

  /**
   * Replaces the oldest file by a narrow copy without its dead entries, if that frees enough. Call `trim` before.
   * @throws the disk's error
   */
  async pack(minOffset: number, freedBytesMin: number): Promise<void> {
    const [disk, [file]] = [this.#disk, this.#files]
    const path = temporaryOf(this.#pathOf('packed'))
    if (disk.statSync(path)) disk.unlinkSync(path)
    if (!file?.isFull || file.isDirty || file.endOffset < minOffset) return
    const slices = new WorkSlices(this.#clock, WRITES_PER_SLICE * STEPS_PER_READING)
    const packing = { disk, slices, path, shape: this.#narrowShape, minOffset, freedBytesMin }
    try {
      if (!(await packIndexFile(file, packing))) return
      while (this.#isFlushing && !file.isClosed) await this.#pause()
      if (!file.isClosed && this.failure === undefined) this.#replaceOldest(file, path)
    } finally {
      if (disk.statSync(path)) disk.unlinkSync(path)
    }
  }

  /** The file first gets an earlier name, so that no start applies its saved number of entries to the copy. */
  #replaceOldest(file: IndexFile, copyPath: string): void {
    const name = file.path.slice(this.#dir.length + 1)
    const path = this.#pathOf(String(BigInt(name) - 1n))
    if (name > this.#trimmedName) this.#trimmedName = name
    this.#packCount++
    try {
      file.close()
      for (const from of [file.path, copyPath]) {
        this.#disk.renameSync(from, path)
        this.#disk.syncDirSync(this.#dir)
      }
      const copy = IndexFile.open(this.#disk, path, this.#narrowShape)
      copy.endAbove(0, 0)
      this.#files[0] = copy
      if (this.#position.file === name)
        this.#position = {
          ...this.#position,
          file: path.slice(this.#dir.length + 1),
          nextEntry: copy.nextEntry,
        }
    } catch (error) {
      this.#fail(error)
      this.#dropUnsaved()
    }
  }

  #pause(): Promise<void> {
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
   */
  cutAfter(logEnd: number): void {
    const hasLater = this.#files.some((file) => file.nextEntry > 1 && file.endOffset >= logEnd)
    if (!hasLater && this.#position.logEnd <= logEnd) return
    while (hasLater && this.endOffset >= logEnd && this.#files.length > 0) {
      const newest = this.#files.pop() as IndexFile
      newest.close()
      this.#delete(newest.path.slice(this.#dir.length + 1))
    }
    this.#resetPosition()
  }

  /**
   * Deletes all files, open or not: everything will be indexed again, or the log they belong to is
   * gone.
   */
  clear(): void {
    this.close()
    for (const name of this.#names()) this.#delete(name)
    this.#position = NO_POSITION
  }

  /** Closes the files. Call `flushSync` before. */
  close(): void {
    for (const file of this.#files) file.close()
    this.#files = []
  }

  #open(position: IndexPosition | undefined, isCrash: boolean): void {
    this.#position = position ?? NO_POSITION
    this.#hasNewNames = isCrash
    if (position === undefined && isCrash) {
      this.clear()
      return
    }
    this.#adoptShape()
    for (const name of this.#names()) {
      if (position && name > position.file) this.#delete(name)
      else this.#add(IndexFile.open(this.#disk, this.#pathOf(name), this.#shape, this.#narrowShape))
    }
    if (position === undefined) return
    const newest = this.#files.at(-1)
    // the newest files are missing, as after a failed sync: their messages are indexed again after
    // the remaining ones
    if (this.#newestName !== position.file) this.#resetPosition()
    else if (newest && (isCrash || newest.nextEntry !== position.nextEntry)) newest.rewind(position)
    this.#endIfOutdated()
  }

  /** Moves the position back to the end of the files that are left. */
  #resetPosition(): void {
    if (this.#position.file > this.#trimmedName) this.#trimmedName = this.#position.file
    this.#position = this.#positionAt(0)
    this.#endIfOutdated()
  }

  /** After a crash, a saved position with a later name could not undo a partial flush of the newest file. */
  #endIfOutdated(): void {
    if (this.#newestName < this.#trimmedName) this.#files.at(-1)?.endAbove(0, 0)
  }

  /**
   * Creates new files with the shape of the existing ones: RocketMQ does not open a store with two
   * shapes.
   */
  #adoptShape(): void {
    const set = this.#shape
    const paths = this.#names().map((name) => this.#pathOf(name))
    const found = foundShape(this.#disk, paths, set, this.#narrowShape)
    if (found === undefined || found === set) return
    this.#shape = found
    const text = 'the existing key index differs from maxHashSlotNum and maxIndexNum; keeping its values'
    this.#log.warn({ ...found }, text)
  }

  get #narrowShape(): IndexShape {
    return narrowShape(this.#shape, this.#logFileBytes)
  }

  #add(file: IndexFile): void {
    file.checksums = this.#checksums
    this.#files.push(file)
  }

  #writable(): IndexFile {
    const newest = this.#files.at(-1)
    if (newest && !newest.isFull) return newest
    this.#boundUnflushed()
    const shape = this.#isNarrow ? this.#narrowShape : this.#shape
    const next = IndexFile.create(this.#disk, this.#pathOf(this.#nextName()), shape, newest)
    this.#add(next)
    this.#hasNewNames = true
    return next
  }

  async #flushFile(file: IndexFile): Promise<void> {
    // the file's messages expired while other files were flushed
    if (file.isClosed) return
    await file.flush(new WorkSlices(this.#clock, WRITES_PER_SLICE * STEPS_PER_READING))
    if (file.isFull && !file.isDirty) file.release()
  }

  /**
   * Full files are written by the next asynchronous flush. If they are created faster than that,
   * writes the oldest synchronously.
   */
  #boundUnflushed(): void {
    const unflushed = this.#files.filter(({ isDirty }) => isDirty)
    const [oldest] = unflushed
    if (!oldest || unflushed.length <= UNFLUSHED_FULL_MAX) return
    oldest.flushSync()
    oldest.release()
  }

  #syncNames(): void {
    if (this.#hasNewNames && this.#files.length > 0) this.#disk.syncDirSync(this.#dir)
    this.#hasNewNames = false
  }

  #positionAt(logEnd: number): IndexPosition {
    const newest = this.#files.at(-1)
    if (!newest) return { ...NO_POSITION, logEnd }
    const { nextEntry, endOffset, endMs } = newest
    return { file: this.#newestName, nextEntry, endOffset, endMs, logEnd }
  }

  /** Name of the newest file; '' when there is none. */
  get #newestName(): string {
    return this.#files.at(-1)?.path.slice(this.#dir.length + 1) ?? ''
  }

  /**
   * Current local time as yyyyMMddHHmmssSSS, or the last name plus one if the clock was set back.
   */
  #nextName(): string {
    const last = [this.#newestName, this.#trimmedName].sort()[1] as string
    const time = this.#clock.localTime(this.#clock.nowMs())
    const two = [time.month, time.day, time.hour, time.minute, time.second].map((part) =>
      String(part).padStart(2, '0'),
    )
    const name = `${time.year}${two.join('')}${String(time.millisecond).padStart(3, '0')}`
    return name > last ? name : String(BigInt(last) + 1n)
  }

  #names(): string[] {
    return this.#disk.listSync(this.#dir).filter((name) => /^\d{17}$/.test(name))
  }

  #pathOf(name: string): string {
    return `${this.#dir}/${name}`
  }

  #delete(name: string): void {
    this.#log.info({ path: this.#pathOf(name) }, 'deleted an index file; rebuilding it from the log')
    this.#disk.unlinkSync(this.#pathOf(name))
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
