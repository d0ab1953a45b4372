import { isDiskFull, MqError, messageOf } from '../../../base/errors.ts'
import type { Disk, Host, Timer } from '../../../base/host.ts'
import { copiedString } from '../../../base/own-memory.ts'
import type { FormatFeature } from '../../../base/release.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import type { Turn } from '../../../base/turn.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import { DATA_VERSION_ZERO, type DataVersion } from '../../../protocol/model/data-version.ts'
import { JOURNAL_FOLDER, TWINS_FOLDER } from '../../../store/files/store-layout.ts'
import type { FlushDiskType } from '../../../store/store-settings.ts'
import { JournalTwins } from './journal-twins.ts'
import { encodeLine, type JournalSpace, MetadataJournal } from './metadata-journal.ts'
import { SyncWaiters } from './sync-waiters.ts'
import { type FileBackedTable, TableFiles } from './table-files.ts'
import { type LargeTable, prepareLoad, type SmallTable } from './table-load.ts'

/** Notified of deletions at a master or leader only. Replicas get the resulting table changes. */
export interface DeletionListener {
  topicDeleted?(topic: string): void
  groupDeleted?(group: string, isOffsetsToo: boolean): void
}

/** A table of the broker that is stored in one of RocketMQ's JSON files and in the journal. */
interface JournaledTable extends FileBackedTable, DeletionListener {
  /** Describes the content for docs/reference/store-files.md, which requires it for all tables in `src/`. */
  readonly about?: string | undefined
  /** The letter that begins this table's lines in the journal. */
  readonly journalKind: string
  /** Whether changes are synced at once, because acknowledged messages cannot be found without this table. */
  readonly syncsAtOnce: boolean
  /** Whether the table belongs to this broker alone, so that slaves do not copy it. */
  readonly isOwn?: boolean
  /** Whether the table has never had content, so that it needs no file and no replication. */
  readonly isUnused?: boolean
  /** The topic whose records the table summarizes. The store checks that topic's queues for lost files. */
  readonly logTopic?: string | undefined
  /** The format feature that replicas must support for this table. */
  readonly requires?: FormatFeature | undefined
  /** Called before the table gets an entry. It throws if `requires` is not allowed yet. Set by `Metadata.add`. */
  beforeSet?: () => void
  /** For a table that can be unused: its file content when emptied. Undefined if it is already empty. */
  clearedContent?(): FastJsonObject | undefined
  /** Version of the table, if it has one. A slave uses its master's. */
  dataVersion?: DataVersion
  /** Applies a line of the journal, without its first letter. */
  replay(text: string): void
  /**
   * Called after each change. A non-empty text is also written to the journal. Without one, the
   * whole table is written and copied, so it should be small. Set after loading.
   */
  onChange: (text: string) => void
  /** An upper limit for the bytes that the table adds to the journal at the end of this turn. */
  readonly pendingBytes?: number
}

export interface MetadataTable extends JournaledTable, SmallTable {}

export interface LargeMetadataTable extends JournaledTable, LargeTable {}

/** A persistent table of the broker, small or large. */
export type StoredTable = MetadataTable | LargeMetadataTable

/** Text for `onChange` if only the version of a table has changed. */
export const NEW_VERSION = '#'

const CHECKPOINT_INTERVAL_MS = 5000

/** Large table files are rewritten once the journals have grown by their size divided by this number. */
const FILE_BYTES_PER_JOURNAL_BYTE = 4

/** Large table files are written after this many checkpoint intervals at the latest: five minutes. */
const LARGE_FILE_INTERVALS_MAX = 60

/** Maximum milliseconds that the files wait for the log to be synced, since its disk may hang. */
const LOG_WAIT_MS_MAX = 5000

/** Prefixes of journal lines about a whole table. The table's letter follows. Older releases ignore these lines. */
const LineKind = { VERSION: '#', CONTENT: '=' } as const

/** The letters that a table may use in the journal. `z` is reserved for `TableCopies`. */
const JOURNAL_KIND = /^[0-9A-Za-y]$/

const FILE_NAME = /^[\w-]+\.json$/

/** Folder of RocketMQ's tables, below the root of the store. */
const CONFIG_DIR = 'config'

/**
 * Stores the broker's tables on disk. Each change is written to the journal at once, and is durable
 * after five seconds. Changed tables are written to RocketMQ's JSON files, so that a RocketMQ broker
 * could use them: small ones every five seconds, large ones when the journal has grown in proportion
 * to them. So the cost depends on the size of the changes, not on that of the tables.
 */
export class Metadata {
  /** Counts the table changes that are replicated to slaves. */
  changeCount = 0
  readonly #host: Host
  readonly #rootDir: string
  readonly #dir: string
  readonly #tables: StoredTable[] = []
  readonly #replicatedTables: StoredTable[] = []
  readonly #useFeature: ((feature: FormatFeature) => void) | undefined
  readonly #journal: MetadataJournal
  readonly #files: TableFiles
  readonly #syncLog: () => Promise<unknown>
  /** The responses that wait for a journal sync. Set only with SYNC_FLUSH. */
  readonly #waiters: SyncWaiters | undefined
  /** Tables whose files are outdated. */
  readonly #changed = new Set<StoredTable>()
  /** Changed tables whose changes are not written to the journal. */
  readonly #unjournaled = new Set<StoredTable>()
  /** Tables whose whole content was written as a journal line, with the journal's `addedBytes` after that line. */
  readonly #journaledWhole = new Map<StoredTable, number>()
  /** The journal's `addedBytes` when all files were last written, and when it was last synced. */
  #checkpointedBytes = 0
  #syncedBytes = 0
  /** Number of checkpoint intervals since the large files were last written. */
  #intervalsSinceFullWrite = 0
  /** Whether a write has failed or had no space. The journals may then lack changes, so all files must be written. */
  #hasFailed = false
  /** Whether the last full checkpoint began as a retry after a failed write. It may still fail. */
  #isRetry = false
  #timer: Timer | undefined
  #checkpointing: Promise<void> = Promise.resolve()
  #isStopped = false

  /** @param parts.syncLog syncs the messages to which the tables refer */
  constructor(parts: {
    host: Host
    turn: Turn
    store: { readonly rootDir: string; readonly flushDiskType: FlushDiskType }
    tables?: readonly StoredTable[]
    useFeature?: (feature: FormatFeature) => void
    syncLog?: () => Promise<unknown>
    space?: JournalSpace
  }) {
    const { host, turn, store, tables = [] } = parts
    this.#syncLog = parts.syncLog ?? (() => Promise.resolve())
    this.#host = host
    this.#rootDir = store.rootDir
    this.#dir = `${store.rootDir}/${CONFIG_DIR}`
    this.#files = new TableFiles(host, this.#dir, TWINS_FOLDER.pathIn(store.rootDir))
    this.#useFeature = parts.useFeature
    for (const table of tables) this.add(table)
    const isSyncFlush = store.flushDiskType === 'SYNC_FLUSH'
    this.#waiters = isSyncFlush ? new SyncWaiters(host.clock, turn, () => this.syncAll()) : undefined
    this.#journal = new MetadataJournal({
      disk: host.disk,
      dir: JOURNAL_FOLDER.pathIn(store.rootDir),
      twins: new JournalTwins(host, store.rootDir),
      space: parts.space,
      turn,
      isSyncFlush,
      onFailed: (error, isInDoubt) => {
        host.log.warn(
          { error: messageOf(error) },
          'could not write the metadata journal; changes stay in memory until it is writable',
        )
        this.#hasFailed = true
        if (isInDoubt) void this.checkpoint()
      },
    })
  }

  get tables(): readonly StoredTable[] {
    return this.#tables
  }

  /**
   * Adds a table before `opening`.
   * @throws MqError internal if its file name or journal key is invalid or taken
   */
  add(table: StoredTable): void {
    const { fileName, journalKind, requires } = table
    const refuse = (reason: string): never => {
      throw new MqError('internal', `cannot register table ${fileName}: ${reason}`)
    }
    if (!FILE_NAME.test(fileName)) refuse('its name must have the form NAME.json')
    if (!JOURNAL_KIND.test(journalKind))
      refuse(`its journal key must be a digit or a letter other than z, got "${journalKind}"`)
    // Compare in lower case, because some file systems ignore case.
    if (this.#tables.some((each) => each.fileName.toLowerCase() === fileName.toLowerCase()))
      refuse('another table has this name')
    const other = this.#tableOf(journalKind)
    if (other) refuse(`its journal key "${journalKind}" belongs to ${other.fileName}`)
    if (requires) table.beforeSet = () => this.#useFeature?.(requires)
    this.#tables.push(table)
    if (!table.isOwn) this.#replicatedTables.push(table)
  }

  /**
   * Reads the newest valid version of each table, then applies the journal.
   * @throws MqError storeUnreadable if no version of a file is readable, because the
   *   broker must not silently begin with an empty table
   */
  *opening(): Steps {
    const isNew = !this.isThere
    this.#makeDirs()
    for (const table of this.#tables) yield* this.#files.load(table)
    const replayed = new Set<StoredTable | undefined>()
    let lines = 0
    for (const line of this.#journal.lines()) {
      const isContent = line[0] === LineKind.CONTENT.charCodeAt(0)
      replayed.add(isContent ? yield* this.#replayContent(line) : this.#replay(line.toString()))
      lines++
      yield
    }
    if (lines > 0) this.#host.log.info({ lines }, 'metadata journal replayed')
    if (replayed.has(undefined))
      this.#host.log.warn(
        {},
        'the metadata journal has changes of a table that this broker does not have; dropping them',
      )
    const outdated = lines > 0 ? yield* this.#encodeOutdated(replayed) : []
    // Do not yield from here on: if the caller abandoned the steps, the new journal would stay open.
    const number = this.#journal.begin()
    // Sync the first journal: startup refuses a log without one, and the queue engine can write before any table.
    if (isNew) this.#host.disk.syncDirSync(JOURNAL_FOLDER.pathIn(this.#rootDir))
    if (lines > 0) this.#journal.syncOlderSync(number)
    for (const [table, pieces] of outdated) this.#writeReplayed(table, pieces)
    for (const table of this.#tables) table.onChange = (text) => this.#recordChange(table, text)
    if (this.#changed.size === 0) this.#journal.deleteOlderSync(number)
    this.#scheduleCheckpoint()
  }

  /**
   * Reads a table's file before `opening`. The file is complete only after a clean stop.
   * @throws as `opening`
   */
  loadAhead(table: StoredTable): Steps {
    return this.#files.load(table)
  }

  /** Returns the files to write after a replay. On a full disk they are postponed, as startup needs the last space. */
  *#encodeOutdated(replayed: ReadonlySet<unknown>): Steps<(readonly [StoredTable, Buffer[]])[]> {
    const outdated: (readonly [StoredTable, Buffer[]])[] = []
    if (this.#files.isDiskTight) {
      for (const table of this.#tables) if (replayed.has(table)) this.#changed.add(table)
      this.#hasFailed = true
      return outdated
    }
    for (const table of this.#tables)
      if (replayed.has(table) || (this.#files.isSmall(table) && !table.isUnused))
        outdated.push([table, yield* this.#files.encode(table)])
    return outdated
  }

  /** Writes a table after a replay. A full disk must not prevent startup: only a running broker frees space. */
  #writeReplayed(table: StoredTable, pieces: readonly Buffer[]): void {
    try {
      this.#files.writeSync(table, pieces)
    } catch (error) {
      if (!isDiskFull(error)) throw error
      this.#writeFailed([table], error)
    }
  }

  #writeFailed(tables: readonly StoredTable[], error: unknown): void {
    for (const table of tables) this.#changed.add(table)
    this.#hasFailed = true
    this.#host.log.warn({ error: messageOf(error) }, 'could not write the metadata files; retrying')
  }

  #recordChange(table: StoredTable, text: string): void {
    this.#changed.add(table)
    if (text === '') {
      this.#unjournaled.add(table)
      return
    }
    const isVersion = text === NEW_VERSION
    const line = isVersion ? versionLineOf(table) : table.journalKind + text
    this.#journal.add(line, table.syncsAtOnce && !isVersion)
    if (table.isOwn) return
    this.changeCount++
    this.onLine?.(line)
  }

  /** Called with each replicated change, as a journal line. */
  onLine: ((line: string) => void) | undefined
  /** Called with the content of a table that is replicated as a whole, because its changes are not journaled. */
  onContent: ((fileName: string, content: Buffer) => void) | undefined

  /** The content of all tables that slaves copy, by the name of their file. */
  contents(): (readonly [string, FastJsonObject])[] {
    return this.#replicatedTables
      .filter(({ isUnused }) => !isUnused)
      .map((table) => [table.fileName, table.content()])
  }

  /** Returns journal lines with the current versions of the tables that the given lines have changed. */
  versionsAfter(lines: readonly string[]): string[] {
    const changed = this.#replicatedTables.filter(({ journalKind }) =>
      lines.some((line) => line[0] === journalKind),
    )
    return changed.filter(({ dataVersion }) => dataVersion).map(versionLineOf)
  }

  /**
   * Decodes the master's content of a table. @returns a function that installs it
   * @throws MqError badBody, storeTooNew
   */
  *prepare(fileName: string, content: Buffer): Steps<() => void> {
    const table = this.tableNamed(fileName)
    if (table.isOwn) return () => undefined
    const load = yield* prepareLoad(table, content)
    const line = yield* contentLineOf(table, content)
    return () => {
      load()
      this.#changed.add(table)
      // Journal the new content: a kill may come before the file is written, and older lines must not change it.
      this.#addContent(table, line, table.syncsAtOnce)
    }
  }

  #addContent(table: StoredTable, line: Buffer, syncsAtOnce: boolean): void {
    this.#journal.addEncoded(line, syncsAtOnce)
    this.#journaledWhole.set(table, this.#journal.addedBytes)
  }

  /**
   * Empties the replicated tables that the master has never used, and so does not send. A former master or leader can
   * have entries there that no other broker got.
   */
  clearExcept(fileNames: readonly string[]): void {
    for (const table of this.#replicatedTables) {
      const content = fileNames.includes(table.fileName) ? undefined : table.clearedContent?.()
      if (content) runToEnd(this.prepare(table.fileName, fastJsonBytes(content)))()
    }
  }

  /**
   * Runs steps after the tables have opened, and saves all their changes together at the end. If they fail or are
   * abandoned, the tables are incomplete, and nothing is saved any more. A stop during the save acts like a kill.
   */
  *asOneChange(steps: Steps): Steps {
    this.#journal.isHeld = true
    yield* steps
    yield* this.#journal.release()
  }

  /** @throws MqError storeTooNew if this version does not have the table */
  tableNamed(fileName: string): StoredTable {
    return this.#tables.find((each) => each.fileName === fileName) ?? refuseTable(fileName)
  }

  /** Returns the table that a journal line changes. @throws as `tableNamed` */
  tableChangedBy(line: string): StoredTable {
    const letter = letterOf(line)
    return this.#tableOf(letter) ?? refuseTable(`"${letter}"`)
  }

  /**
   * Applies a change of the master.
   * @throws as `tableNamed`
   */
  apply(line: string): void {
    const table = this.tableChangedBy(line)
    this.#replay(line)
    this.#changed.add(table)
    this.#journal.add(line, table.syncsAtOnce)
  }

  /** Applies a line from the master's journal file, which can also hold a whole table or an unreplicated one. */
  *applySaved(line: Buffer): Steps {
    const isContent = line[0] === LineKind.CONTENT.charCodeAt(0)
    const table = this.tableChangedBy(line.toString('latin1', Number(isContent), 2))
    if (isContent) (yield* this.prepare(table.fileName, line.subarray(2)))()
    else if (!table.isOwn) this.apply(line.toString())
  }

  /** @returns the changed table; undefined if this broker does not have it, as after it has left a Raft group */
  #replay(line: string): StoredTable | undefined {
    const table = this.#tableOf(letterOf(line))
    if (!table) return undefined
    if (line[0] !== LineKind.VERSION) table.replay(copiedString(line.slice(1)))
    else {
      const [counter = 0, stateVersion = 0, timestamp = 0] = line.slice(2).split(' ').map(Number)
      table.dataVersion = { counter, stateVersion, timestamp }
    }
    return table
  }

  /** Like `#replay`, for a line with a whole table. */
  *#replayContent(line: Buffer): Steps<StoredTable | undefined> {
    const table = this.#tableOf(line.toString('latin1', 1, 2))
    const load = table && (yield* prepareLoad(table, line.subarray(2)))
    load?.()
    if (table) this.#journaledWhole.set(table, 0)
    return table
  }

  #tableOf(letter: string | undefined): StoredTable | undefined {
    return this.#tables.find(({ journalKind }) => journalKind === letter)
  }

  /** Whether the journal can take another line, even on a full disk. If not, no offset commit may be confirmed. */
  get hasRoom(): boolean {
    return this.#journal.hasRoom(this.#pendingBytes)
  }

  readonly #pendingBytes = (): number =>
    this.#tables.reduce((sum, { pendingBytes = 0 }) => sum + pendingBytes, 0)

  /** Whether all urgent changes are durable. Starts their sync if necessary. */
  ensureSynced(): boolean {
    return this.#journal.ensureSynced()
  }

  /**
   * Calls `done` when the changes so far are as durable as `flushDiskType` requires: at once with ASYNC_FLUSH. It is
   * also called if the disk fails or hangs.
   */
  whenFlushed<Result>(done: (result: Result) => void, result: Result): void {
    if (this.#waiters) this.#waiters.add(() => done(result))
    else done(result)
  }

  /** Returns a function that tells whether the urgent changes made so far are durable. */
  durabilityCheck(): () => boolean {
    return this.#journal.durabilityCheck()
  }

  /** Syncs all written lines, also those that are not urgent. */
  async syncAll(): Promise<void> {
    if (await this.#journal.syncAll()) return
    // A checkpoint that is under way may have taken the tables' content before the last changes.
    await (this.#isStopped ? this.#checkpointing : this.checkpoint())
  }

  /** Like `syncAll`. @returns false if changes may be only in memory, as on a full disk */
  async storeAll(): Promise<boolean> {
    await this.syncAll()
    if (this.#isRetry) await this.#checkpointing
    return !this.#hasFailed || this.#changed.size === 0
  }

  /** Whether a broker has used this folder before. */
  get isThere(): boolean {
    return hasMetadata(this.#host.disk, this.#rootDir)
  }

  /** Checks the table files for the scrubber. A table whose file or twin is damaged is rewritten from memory. */
  async *scrub(): AsyncGenerator<{ bytes: number }, void, void> {
    for (const table of this.#tables) {
      await this.#checkpointing
      const writes = this.#files.writesOf(table)
      if (!(yield* this.#files.isDamaged(table))) continue
      await this.#checkpointing
      if (this.#isStopped || writes !== this.#files.writesOf(table)) continue
      this.#files.reportRepair(table)
      this.#changed.add(table)
      await this.checkpoint()
    }
  }

  /** Writes all changes to the JSON files now. */
  checkpoint(): Promise<void> {
    return this.#enqueue(true)
  }

  /** Writes all changes to the JSON files and stops. */
  async close(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#checkpointing
    await this.#checkpoint(true)
    this.#journal.close()
  }

  /** Creates the folders and syncs their names. Otherwise a power failure could remove them with their files. */
  #makeDirs(): void {
    const { disk } = this.#host
    if (disk.statSync(this.#dir)) return
    disk.mkdirSync(this.#dir)
    disk.mkdirSync(JOURNAL_FOLDER.pathIn(this.#rootDir))
    disk.syncDirSync(`${this.#rootDir}/ternmq`)
    disk.syncDirSync(this.#rootDir)
  }

  #scheduleCheckpoint(): void {
    if (this.#isStopped) return
    this.#timer = this.#host.clock.after(CHECKPOINT_INTERVAL_MS, () => {
      void this.#enqueue(false).finally(() => this.#scheduleCheckpoint())
    })
  }

  #enqueue(isForced: boolean): Promise<void> {
    this.#checkpointing = this.#checkpointing.then(() => this.#checkpoint(isForced))
    return this.#checkpointing
  }

  /** Whether the next checkpoint must also write the large files. */
  get #areLargeFilesDue(): boolean {
    const large = [...this.#changed].filter((table) => !this.#files.isSmall(table))
    const fileBytes = large.reduce((sum, table) => sum + this.#files.bytesOf(table), 0)
    return (
      (this.#journal.addedBytes - this.#checkpointedBytes) * FILE_BYTES_PER_JOURNAL_BYTE >= fileBytes ||
      this.#intervalsSinceFullWrite >= LARGE_FILE_INTERVALS_MAX ||
      this.#hasFailed
    )
  }

  /** Makes all changes durable: in the files, or in journals that stay until large files are due. */
  async #checkpoint(isForced: boolean): Promise<void> {
    if (this.#changed.size === 0 || this.#journal.isHeld) return
    const isWhole = isForced || this.#areLargeFilesDue
    const tables = [...this.#changed].filter(
      (table) => isWhole || this.#unjournaled.has(table) || this.#files.isSmall(table),
    )
    this.#intervalsSinceFullWrite = isWhole ? 0 : this.#intervalsSinceFullWrite + 1
    if (tables.length === 0 && this.#journal.addedBytes === this.#syncedBytes) return
    for (const table of tables) this.#changed.delete(table)
    try {
      await this.#write(tables, isWhole)
    } catch (error) {
      this.#writeFailed(tables, error)
    }
  }

  /** Writes table files. @param isWhole whether these are all changed tables, so that the journals can be deleted */
  async #write(tables: readonly StoredTable[], isWhole: boolean): Promise<void> {
    // Journal the table's new content too. The journals may stay, and their older content would replace it at startup.
    for (const table of tables.filter(
      (each) => this.#unjournaled.has(each) && this.#journaledWhole.has(each),
    ))
      this.#addContent(table, runToEnd(contentLineOf(table, fastJsonBytes(table.content()))), false)
    // Begin a new journal first, so that the files include everything in the older journals.
    const continues = this.#journal.mustKeepCurrent(() => this.#files.isDiskTight)
    const number = continues ? this.#journal.number : this.#journal.begin()
    this.#syncedBytes = this.#journal.addedBytes
    if (isWhole) {
      this.#checkpointedBytes = this.#journal.addedBytes
      this.#isRetry = this.#hasFailed
      this.#hasFailed = false
    }
    // Take the content now, so that the files match the older journals exactly. With newer content, a power failure
    // could keep only some changes of a turn.
    const contents = tables.map((table) => [table, table.content()] as const)
    for (const [table, content] of contents) {
      if (!this.#unjournaled.delete(table)) continue
      this.changeCount++
      this.onContent?.(table.fileName, fastJsonBytes(content))
    }
    await this.syncMessages()
    await (isWhole ? this.#syncOlder(number) : this.#journal.syncOlder(number))
    // Sync the journal that stays in use: without its end, a replay would undo newer changes in the files.
    if (continues) await this.#journal.syncAll()
    // Continue after a disk-full error, so that one large table does not block the others.
    let areAllWritten = true
    for (const [table, content] of contents)
      await this.#files.write(table, content).catch((error) => {
        if (!isDiskFull(error)) throw error
        areAllWritten = false
        this.#writeFailed([table], error)
      })
    if (!isWhole || !areAllWritten) return
    await this.#journal.deleteOlder(number)
    if (!continues) this.#forgetCheckpointed()
  }

  #forgetCheckpointed(): void {
    for (const [table, end] of this.#journaledWhole)
      if (end <= this.#checkpointedBytes) this.#journaledWhole.delete(table)
  }

  /**
   * Syncs the log before offsets are written. An offset after a message means that the message was
   * consumed, sent back or popped. If the offset survived a power failure, but the results in the
   * log did not, the message would be lost.
   */
  async syncMessages(): Promise<void> {
    let timer: Timer | undefined
    const late = new Promise<never>((_, reject) => {
      const giveUp = (): void =>
        reject(new MqError('internal', `the log was not synced to disk within ${LOG_WAIT_MS_MAX} ms`))
      timer = this.#host.clock.after(LOG_WAIT_MS_MAX, giveUp)
    })
    try {
      await Promise.race([this.#syncLog(), late])
    } catch (error) {
      this.#host.log.warn(
        { error: messageOf(error) },
        'writing offsets before the messages are synced to disk',
      )
    } finally {
      timer?.cancel()
    }
  }

  /**
   * Syncs older journals. If that fails, the files are written anyway: without them, a crash could
   * lose the changes.
   */
  async #syncOlder(number: number): Promise<void> {
    try {
      await this.#journal.syncOlder(number)
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not sync a metadata journal to disk')
    }
  }
}

function letterOf(line: string): string | undefined {
  return line[line[0] === LineKind.VERSION ? 1 : 0]
}

function refuseTable(name: string): never {
  throw new MqError(
    'storeTooNew',
    `this version does not know the table ${name} of its group. Upgrade this broker`,
  )
}

function contentLineOf({ journalKind }: StoredTable, content: Buffer): Steps<Buffer> {
  return encodeLine(LineKind.CONTENT + journalKind, content)
}

function versionLineOf({ dataVersion = DATA_VERSION_ZERO, journalKind }: StoredTable): string {
  const { counter, stateVersion, timestamp } = dataVersion
  return `${LineKind.VERSION}${journalKind}${counter} ${stateVersion} ${timestamp}`
}

/** Whether a line of the journal changes the content of the table with this letter. */
export function isLineOf(journalKind: string, line: Buffer): boolean {
  return line.toString('latin1', 0, 2).replace(LineKind.CONTENT, '').startsWith(journalKind)
}

/** Whether a broker has used this folder before. */
export function hasMetadata(disk: Disk, rootDir: string): boolean {
  return [CONFIG_DIR, JOURNAL_FOLDER.path, TWINS_FOLDER.path].some(
    (dir) => disk.listSync(`${rootDir}/${dir}`).length > 0,
  )
}
