import { readFile, writeWhole } from '../../../base/atomic-file.ts'
import { isDiskFull } from '../../../base/errors.ts'
import type { Disk, File } from '../../../base/host.ts'
import { Mutex } from '../../../base/mutex.ts'
import type { Steps } from '../../../base/steps.ts'
import type { Turn } from '../../../base/turn.ts'
import { crc32Of, crc32OfAll } from '../../../protocol/bytes/crc32.ts'
import { CRC_DIGITS, journalsIn, LINE_FEED, textsOf } from './journal-lines.ts'
import type { JournalTwins } from './journal-twins.ts'

const NAME_DIGITS = 20

/** Initial size of the buffer for the lines of one turn. It grows if needed and shrinks afterwards. */
const LINES_BYTES = 16 * 1024

/** Number of attempts to sync urgent changes, each in a new journal, before the JSON files have to store them. */
const SYNC_ATTEMPTS = 2

/** Bytes of a long line that are encoded or written in one step. */
const STEP_BYTES = 128 * 1024

/** Journal space to keep free for one offset commit. Kafka's commit metadata has up to 4 KiB. */
const COMMIT_BYTES = 8 * 1024

const SPACE = 0x20
const HEX_DIGITS = Buffer.from('0123456789abcdef')

/** What the metadata journal needs to know about the store's free disk space. */
export interface JournalSpace {
  readonly isOutOfSpace: boolean
  /** A preallocated file of zeros that becomes the journal on a full disk. All releases read zeros as its end. */
  readonly journalReserve: { readonly sizeBytes: number; moveTo(path: string): void }
}

/**
 * A short log of changes to topics, groups and offsets, in addition to RocketMQ's JSON files. The
 * changes of a turn are appended in one write before the responses of that turn are sent, so no
 * acknowledged change is lost when the process is killed. The JSON files are written regularly, and
 * older journals are then deleted (`begin`, `deleteOlder`).
 *
 * Changes that are needed to find messages, such as a new topic, are also synced to disk at once.
 * Otherwise a power failure could keep the messages and lose their topic. After a failed datasync
 * on ext4, later writes to the same file may be lost, so the next journal begins with all urgent
 * changes that are not synced yet.
 *
 * A line is the CRC-32 of its text in 8 hex digits, a space, and the text.
 */
export class MetadataJournal {
  /** While this is set, added lines stay in memory and are not written. */
  isHeld = false
  readonly #disk: Disk
  readonly #dir: string
  readonly #twins: JournalTwins
  readonly #space: JournalSpace | undefined
  readonly #turn: Turn
  readonly #isSyncFlush: boolean
  readonly #onFailed: (error: unknown, isInDoubt: boolean) => void
  /** Syncs of the folder run one after the other, so that none hides the failure of another. */
  readonly #nameSyncs = new Mutex()
  /** Encoded lines of this turn. */
  #lines: Buffer = Buffer.allocUnsafeSlow(LINES_BYTES)
  #linesEnd = 0
  /** Lines of this turn that precede those in `#lines`. */
  readonly #earlierLines: Buffer[] = []
  /** Whether the lines of this turn include an urgent change. */
  #syncsAtOnce = false
  /** Lines with urgent (sync-at-once) changes that no datasync has confirmed yet, including those of this turn. */
  #unsynced: Buffer[] = []
  /** Number of urgent (sync-at-once) lines added since startup. */
  #urgentCount = 0
  #file: File | undefined
  /** Whether the current journal's directory entry is synced to disk. */
  #isDirEntrySynced = false
  /** Whether the current journal is unreliable: a sync of it has failed, or it lacks urgent lines that are unsynced. */
  #isInDoubt = false
  #isSyncing = false
  #number = 0
  #end = 0
  /** The preallocated size of this journal if it was made from the reserve file; otherwise 0. */
  #preallocatedBytes = 0
  /** Whether a write to this journal has failed. Replaying its other lines would then undo changes in newer files. */
  #hasGap = false
  #addedBytes = 0
  /** The journals before this number are synced, including their directory entries. */
  #syncedNumber = 0

  /**
   * @param parts `isSyncFlush`: whether responses wait until urgent changes are synced; otherwise
   *   the sync follows soon. `onFailed` also receives whether other changes in the journal may be
   *   lost, in which case the JSON files should be written soon
   */
  constructor(parts: {
    disk: Disk
    dir: string
    twins: JournalTwins
    space?: JournalSpace | undefined
    turn: Turn
    isSyncFlush: boolean
    onFailed: (error: unknown, isInDoubt: boolean) => void
  }) {
    this.#disk = parts.disk
    this.#dir = parts.dir
    this.#twins = parts.twins
    this.#space = parts.space
    this.#turn = parts.turn
    this.#isSyncFlush = parts.isSyncFlush
    this.#onFailed = parts.onFailed
  }

  /** Number of the current journal. */
  get number(): number {
    return this.#number
  }

  /** Size of all lines that were added since the start, in bytes. */
  get addedBytes(): number {
    return this.#addedBytes
  }

  /** Whether all urgent changes are durable. Starts their sync if none is running or scheduled. */
  ensureSynced(): boolean {
    // A flush is pending only if lines are left. Held lines may all have been written when they were released.
    const isFlushDue = this.#syncsAtOnce && (this.#linesEnd > 0 || this.#earlierLines.length > 0)
    if (!this.#isSyncing && !this.isHeld && !isFlushDue) void this.#syncSoon()
    return this.#unsynced.length === 0
  }

  /** Returns a function that tells whether the urgent changes made so far are durable. It starts no sync. */
  durabilityCheck(): () => boolean {
    const count = this.#urgentCount
    return () => this.#urgentCount - this.#unsynced.length >= count
  }

  /**
   * Whether another line can be written, even if another program takes every free disk block.
   * @param pendingBytes returns the size of the lines that this turn still adds
   */
  hasRoom(pendingBytes: () => number): boolean {
    const space = this.#space
    if (!space?.isOutOfSpace) return true
    const ownedBytes = Math.max(this.#preallocatedBytes - this.#end, space.journalReserve.sizeBytes)
    const unwrittenBytes = this.#earlierLines.reduce((sum, { length }) => sum + length, this.#linesEnd)
    return !this.#hasGap && ownedBytes - unwrittenBytes - pendingBytes() >= COMMIT_BYTES
  }

  /**
   * Writes the pending lines.
   * @returns whether to keep this journal, because a full disk could not replace its preallocated blocks
   */
  mustKeepCurrent(isDiskTight: () => boolean): boolean {
    this.flush()
    const hasBlocks = this.#preallocatedBytes - this.#end >= COMMIT_BYTES && !this.#isInDoubt && !this.#hasGap
    return hasBlocks && (this.#space?.isOutOfSpace === true || isDiskTight())
  }

  /** Size of the current journal in bytes. */
  get bytes(): number {
    return this.#end
  }

  /** Returns the texts of all journals in order, each one up to its first invalid line. */
  *lines(): Generator<Buffer> {
    this.#twins.repairJournals()
    for (const name of journalsIn(this.#disk, this.#dir)) {
      yield* textsOf(readFile(this.#disk, `${this.#dir}/${name}`) ?? Buffer.alloc(0))
      this.#number = Number(name)
    }
  }

  /**
   * Begins a new journal for all further changes.
   * @returns its number
   * @throws the disk's error if it cannot create the journal; the previous one stays in use
   */
  begin(): number {
    this.flush()
    return this.#begin(0)
  }

  #begin(ownedBytes: number): number {
    this.#disk.mkdirSync(this.#dir)
    const file = this.#disk.openSync(`${this.#dir}/${nameOf(this.#number + 1)}`, 'create')
    this.#file?.closeSync()
    this.#file = file
    this.#number++
    this.#twins.begin(nameOf(this.#number))
    this.#end = 0
    this.#preallocatedBytes = ownedBytes
    this.#hasGap = false
    this.#isDirEntrySynced = false
    this.#isInDoubt = true
    this.#write(file, Buffer.concat(this.#unsynced))
    this.#isInDoubt = false
    return this.#number
  }

  /**
   * Syncs the journals before this number. Must be called before the same changes are written to
   * the JSON files: after a power failure, a deleted journal may reappear, and without its end it
   * would undo newer changes in the files.
   */
  async syncOlder(number: number): Promise<void> {
    for (const name of journalsIn(this.#disk, this.#dir))
      if (Number(name) < number) await this.#syncJournal(Number(name))
    // Sync the folder too, because the journals are needed until all table files are written.
    await this.#syncNames()
    this.#syncedNumber = Math.max(this.#syncedNumber, number)
  }

  /**
   * Syncs all written lines, also those that are not urgent.
   * @returns false if only the JSON files can make them durable
   */
  async syncAll(): Promise<boolean> {
    const [number, wasInDoubt] = [this.#number, this.#isInDoubt]
    try {
      if (this.#syncedNumber < number) await this.syncOlder(number)
      await this.#syncJournal(number)
      return !wasInDoubt && !this.#isInDoubt
    } catch (error) {
      this.#syncFailed(error)
      return false
    }
  }

  async #syncJournal(number: number): Promise<void> {
    // Skip a journal that is already synced, because it may have been deleted.
    if (number < this.#syncedNumber) return
    const file = this.#disk.openSync(`${this.#dir}/${nameOf(number)}`, 'write')
    try {
      await file.datasync()
    } finally {
      file.closeSync()
    }
  }

  /** Like `syncOlder`, but blocking, for startup. */
  syncOlderSync(number: number): void {
    for (const path of this.#olderPaths(number)) {
      const file = this.#disk.openSync(path, 'write')
      try {
        file.datasyncSync()
      } finally {
        file.closeSync()
      }
    }
  }

  /**
   * Deletes the journals before this number, whose changes are in the JSON files. Begins with the
   * oldest and syncs the folder after each.
   */
  async deleteOlder(number: number): Promise<void> {
    if (this.#twins.delete((name) => Number(name) < number)) await this.#disk.syncDir(this.#twins.dir)
    for (const path of this.#olderPaths(number)) {
      this.#disk.unlinkSync(path)
      await this.#syncNames()
    }
  }

  /** Like `deleteOlder`, but blocking, for startup. */
  deleteOlderSync(number: number): void {
    if (this.#twins.delete((name) => Number(name) < number)) this.#disk.syncDirSync(this.#twins.dir)
    for (const path of this.#olderPaths(number)) {
      this.#disk.unlinkSync(path)
      this.#disk.syncDirSync(this.#dir)
    }
  }

  /**
   * Adds a change. It is written to the kernel before the responses of this turn are sent.
   * @param syncsAtOnce whether to sync it to disk
   */
  add(text: string, syncsAtOnce: boolean): void {
    const at = this.#linesEnd
    if (at === 0) this.#turn.addWork(this.flush)
    const textAt = at + CRC_DIGITS + 1
    const lines = this.#ensureCapacity(textAt + Buffer.byteLength(text) + 1)
    const textEnd = textAt + lines.write(text, textAt)
    putHex(lines, at, crc32Of(lines, textAt, textEnd))
    lines[textAt - 1] = SPACE
    lines[textEnd] = LINE_FEED
    this.#linesEnd = textEnd + 1
    this.#addedBytes += this.#linesEnd - at
    if (!syncsAtOnce) return
    this.#syncsAtOnce = true
    this.#urgentCount++
    this.#unsynced.push(Buffer.from(lines.subarray(at, this.#linesEnd)))
  }

  /** Like `add`, for a result of `encodeLine`. It is not copied, because it can be very long. */
  addEncoded(line: Buffer, syncsAtOnce: boolean): void {
    this.#turn.addWork(this.flush)
    // Copy the lines so far, because their buffer is reused.
    if (this.#linesEnd > 0) this.#earlierLines.push(Buffer.from(this.#lines.subarray(0, this.#linesEnd)))
    this.#linesEnd = 0
    this.#earlierLines.push(line)
    this.#addedBytes += line.length
    if (!syncsAtOnce) return
    this.#syncsAtOnce = true
    this.#urgentCount++
    this.#unsynced.push(line)
  }

  /** Returns the buffer of lines, enlarged to at least `bytes`. */
  #ensureCapacity(bytes: number): Buffer {
    if (bytes > this.#lines.length) {
      const lines = Buffer.allocUnsafeSlow(2 * bytes)
      this.#lines.copy(lines, 0, 0, this.#linesEnd)
      this.#lines = lines
    }
    return this.#lines
  }

  /**
   * Writes the lines of this turn. If that fails, the changes stay in memory and are written to the
   * JSON files later.
   */
  readonly flush = (): void => {
    if ((this.#linesEnd === 0 && this.#earlierLines.length === 0) || !this.#file || this.isHeld) return
    const bytes = this.#lines.subarray(0, this.#linesEnd)
    this.#linesEnd = 0
    if (this.#lines.length > LINES_BYTES) this.#lines = Buffer.allocUnsafeSlow(LINES_BYTES)
    const syncsAtOnce = this.#syncsAtOnce
    this.#syncsAtOnce = false
    try {
      if (this.#earlierLines.length > 0) for (const part of this.#earlierLines.splice(0)) this.#append(part)
      this.#append(bytes)
    } catch (error) {
      this.#isInDoubt ||= syncsAtOnce
      this.#hasGap = true
      this.#onFailed(error, false)
    }
    if (!syncsAtOnce) return
    if (this.#isSyncFlush) this.#syncNow()
    else if (!this.#isSyncing) void this.#syncSoon()
  };

  /** Ends the holding of lines in memory, and writes them to the journal. Long lines are written in steps. */
  *release(): Steps {
    try {
      while (this.#earlierLines[0] && this.#file) yield* this.#writeFirst(this.#file, this.#earlierLines[0])
    } catch (error) {
      // Only report the error, because `flush` below tries again.
      this.#onFailed(error, false)
    }
    this.isHeld = false
    this.flush()
  }

  /** Writes the first buffer of pending lines in steps, unless another journal begins meanwhile. */
  *#writeFirst(file: File, part: Buffer): Steps {
    for (let done = 0; done < part.length; ) {
      const count = file.writeSync([part.subarray(done, done + STEP_BYTES)], this.#end + done)
      this.#twins.write(part.subarray(done, done + count), this.#end + done)
      done += count
      yield
      if (file !== this.#file) return
    }
    this.#end += part.length
    this.#earlierLines.shift()
  }

  close(): void {
    this.flush()
    this.#file?.closeSync()
    this.#file = undefined
    this.#twins.close()
  }

  /** Writes to the journal. On a full disk, it continues in the preallocated reserve file. */
  #append(bytes: Buffer): void {
    try {
      this.#write(this.#file as File, bytes)
    } catch (error) {
      const reserve = this.#space?.journalReserve
      if (!isDiskFull(error) || !reserve || reserve.sizeBytes === 0) throw error
      const { sizeBytes } = reserve
      reserve.moveTo(`${this.#dir}/${nameOf(this.#number + 1)}`)
      this.#begin(sizeBytes)
      this.#write(this.#file as File, bytes)
    }
  }

  #write(file: File, bytes: Buffer): void {
    try {
      writeWhole(file, bytes, this.#end)
    } catch (error) {
      if (!isDiskFull(error) || !this.#twins.freeSpace()) throw error
      writeWhole(file, bytes, this.#end)
    }
    this.#twins.write(bytes, this.#end)
    this.#end += bytes.length
  }

  #syncNow(): void {
    for (let attempt = 0; attempt < SYNC_ATTEMPTS && this.#unsynced.length > 0; attempt++) {
      try {
        this.#completeJournal().datasyncSync()
        if (!this.#isDirEntrySynced) this.#disk.syncDirSync(this.#dir)
        this.#isDirEntrySynced = true
        this.#unsynced = []
      } catch (error) {
        this.#syncFailed(error)
      }
    }
  }

  /**
   * Syncs urgent changes. Only one datasync runs at a time, and the next one covers all changes that
   * arrive meanwhile, because clients may create thousands of topics at once.
   */
  async #syncSoon(): Promise<void> {
    this.#isSyncing = true
    for (let failures = 0; failures < SYNC_ATTEMPTS && this.#unsynced.length > 0 && this.#file; ) {
      try {
        const file = this.#completeJournal()
        const count = this.#unsynced.length
        await file.datasync().catch((error) => {
          // Ignore the error if a newer journal has begun, because it contains these lines too.
          if (file === this.#file) throw error
        })
        if (file === this.#file && !this.#isDirEntrySynced) await this.#syncNames()
        if (file !== this.#file || this.#isInDoubt) continue
        this.#isDirEntrySynced = true
        this.#unsynced.splice(0, count)
      } catch (error) {
        this.#syncFailed(error)
        failures++
      }
    }
    this.#isSyncing = false
  }

  /** After a failure, the name of the newest journal may be lost, and no later sync would restore it. */
  #syncNames(): Promise<void> {
    return this.#nameSyncs.run(() =>
      this.#disk.syncDir(this.#dir).catch((error) => {
        this.#isInDoubt = true
        throw error
      }),
    )
  }

  #syncFailed(error: unknown): void {
    this.#isInDoubt = true
    this.#onFailed(error, true)
  }

  /**
   * Returns a journal that contains all urgent changes.
   * @throws the disk's error
   */
  #completeJournal(): File {
    this.flush()
    if (this.#isInDoubt || !this.#file) this.begin()
    return this.#file as File
  }

  #olderPaths(number: number): string[] {
    return journalsIn(this.#disk, this.#dir)
      .filter((name) => Number(name) < number)
      .map((name) => `${this.#dir}/${name}`)
  }
}

function nameOf(number: number): string {
  return String(number).padStart(NAME_DIGITS, '0')
}

/** Encodes a line whose text ends with JSON of any size. */
export function* encodeLine(prefix: string, json: Buffer): Steps<Buffer> {
  const textAt = CRC_DIGITS + 1
  const jsonAt = textAt + Buffer.byteLength(prefix)
  const line = Buffer.allocUnsafe(jsonAt + json.length + 1)
  line.write(prefix, textAt)
  let crc = crc32Of(line, textAt, jsonAt)
  for (let at = 0; at < json.length; at += STEP_BYTES) {
    if (at > 0) yield
    const part = line.subarray(jsonAt + at, jsonAt + at + json.copy(line, jsonAt + at, at, at + STEP_BYTES))
    // Replace line feeds with spaces. This is safe, because JSON has them only between values.
    for (let feed = part.indexOf(LINE_FEED); feed >= 0; feed = part.indexOf(LINE_FEED, feed))
      part[feed] = SPACE
    crc = crc32OfAll([part], crc)
  }
  putHex(line, 0, crc)
  line[textAt - 1] = SPACE
  line[line.length - 1] = LINE_FEED
  return line
}

function putHex(target: Buffer, at: number, value: number): void {
  for (let digit = CRC_DIGITS - 1, rest = value; digit >= 0; digit--, rest >>>= 4) {
    target[at + digit] = HEX_DIGITS[rest & 0xf] as number
  }
}
