import { isBlank, readNewest, replaceFile, replaceFileSync } from '../../base/atomic-file.ts'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Disk, Host, Timer } from '../../base/host.ts'
import type { Turn } from '../../base/turn.ts'
import { type JsonBody, JsonFields } from '../../protocol/json/json-fields.ts'
import type { DataVersion } from '../../protocol/model/data-version.ts'
import type { FlushDiskType } from '../../store/store-settings.ts'
import { MetadataJournal } from './metadata-journal.ts'

/** A table of the broker that is stored in one of RocketMQ's JSON files and in the journal. */
export interface MetadataTable {
  /** Name of its file in `config/`. */
  readonly fileName: string
  /** First letter of its lines in the journal. */
  readonly journalKind: string
  /**
   * Whether messages that were acknowledged cannot be found without it. If so, changes are synced
   * to disk at once.
   */
  readonly isVital: boolean
  /** Whether the table belongs to this broker alone, so that slaves do not copy it. */
  readonly isOwn?: boolean
  /** Version of the table, if it has one. A slave takes over that of its master. */
  dataVersion?: DataVersion
  /** @throws MqError badBody if the content is incomplete */
  load(content: JsonBody): void
  /** Applies a line of the journal, without its first letter. */
  replay(text: string): void
  /** Returns the content of its file. */
  encode(): Buffer
  /**
   * Called after each change. A non-empty text is also written to the journal. Set after loading.
   */
  onChange: (text: string) => void
}

const FOLD_INTERVAL_MS = 5000

/** Maximum milliseconds that the files wait for the log to be synced, since its disk may hang. */
const LOG_WAIT_MS_MAX = 5000

/**
 * First letters of lines that apply to a table as a whole: the letter of the table follows. Earlier
 * versions ignore them.
 */
const LineKind = { VERSION: '#', CONTENT: '=' } as const

/** Folder of RocketMQ's tables, below the root of the store. */
const CONFIG_DIR = 'config'

/**
 * Stores the broker's tables on disk. Each change is written to the journal at once. Changed tables
 * are written to RocketMQ's JSON files every five seconds, so that a RocketMQ broker could use
 * them. Files are replaced atomically, and the previous version is kept (R11).
 */
export class Metadata {
  readonly #host: Host
  readonly #rootDir: string
  readonly #dir: string
  readonly #tables: readonly MetadataTable[]
  readonly #copied: readonly MetadataTable[]
  readonly #journal: MetadataJournal
  readonly #syncLog: () => Promise<unknown>
  readonly #changed = new Set<MetadataTable>()
  /** Changed tables whose changes are not lines of the journal. */
  readonly #unlined = new Set<MetadataTable>()
  #timer: Timer | undefined
  #folding: Promise<void> = Promise.resolve()
  #isStopped = false

  /** @param parts.syncLog syncs the messages to which the tables refer */
  constructor(parts: {
    host: Host
    turn: Turn
    store: { readonly rootDir: string; readonly flushDiskType: FlushDiskType }
    tables: readonly MetadataTable[]
    syncLog?: () => Promise<unknown>
  }) {
    const { host, turn, store, tables } = parts
    this.#syncLog = parts.syncLog ?? (() => Promise.resolve())
    this.#host = host
    this.#rootDir = store.rootDir
    this.#dir = `${store.rootDir}/${CONFIG_DIR}`
    this.#tables = tables
    this.#copied = tables.filter(({ isOwn }) => !isOwn)
    this.#journal = new MetadataJournal({
      disk: host.disk,
      dir: `${store.rootDir}/ternmq/journal`,
      turn,
      isSyncFlush: store.flushDiskType === 'SYNC_FLUSH',
      onFailed: (error, isInDoubt) => {
        host.log.warn(
          { error: messageOf(error) },
          'could not write the metadata journal; changes stay in memory until it is writable',
        )
        if (isInDoubt) void this.fold()
      },
    })
  }

  /**
   * Reads the newest valid version of each table, then applies the journal.
   * @throws MqError storeUnreadable if a file and its backup are both unreadable, because the
   *   broker must not silently begin with an empty table
   */
  open(): void {
    const { disk, log } = this.#host
    this.#makeDirs()
    for (const table of this.#tables) {
      const path = `${this.#dir}/${table.fileName}`
      if (isBlank(disk, path)) {
        log.error({ path }, 'the file is empty and has no backup; starting with an empty table')
        continue
      }
      const found = readNewest(disk, path, (content) =>
        table.load(JsonFields.ofFile(content, table.fileName)),
      )
      if (found?.isBackup) log.error({ path }, 'the file is missing or unreadable; using its backup')
    }
    const lines = this.#journal.replay((line) => this.#replay(line))
    if (lines > 0) log.info({ lines }, 'metadata journal replayed')
    const number = this.#journal.begin()
    if (lines > 0) this.#journal.syncOlderSync(number)
    for (const table of this.#tables) {
      if (lines > 0) replaceFileSync(disk, `${this.#dir}/${table.fileName}`, table.encode())
      table.onChange = (text) => {
        this.#changed.add(table)
        if (text === '') this.#unlined.add(table)
        else {
          this.#journal.add(table.journalKind + text, table.isVital)
          if (!table.isOwn) this.onLine?.(table.journalKind + text)
        }
      }
    }
    this.#journal.deleteOlderSync(number)
    this.#arm()
  }

  /** Called with each change that is a line of the journal. */
  onLine: ((line: string) => void) | undefined
  /** Called when a table was written whose changes are not lines of the journal. */
  onContent: ((fileName: string, content: Buffer) => void) | undefined

  /** The content of all tables that slaves copy, by the name of their file. */
  contents(): (readonly [string, Buffer])[] {
    return this.#copied.map((table) => [table.fileName, table.encode()])
  }

  /** Lines with the present versions of the tables that these lines have changed. */
  versionsAfter(lines: readonly string[]): string[] {
    const changed = this.#copied.filter(({ journalKind }) => lines.some((line) => line[0] === journalKind))
    return changed.flatMap(({ dataVersion, journalKind }) => {
      if (!dataVersion) return []
      const { counter, stateVersion, timestamp } = dataVersion
      return `${LineKind.VERSION}${journalKind}${counter} ${stateVersion} ${timestamp}`
    })
  }

  /**
   * Replaces the content of a table with that of the master. Ignores a table that this version does
   * not have.
   * @throws MqError badBody
   */
  take(fileName: string, content: Buffer): void {
    const table = this.#copied.find((each) => each.fileName === fileName)
    if (!table) return
    table.load(JsonFields.ofFile(content, fileName))
    this.#changed.add(table)
    // a kill may come before the file is written, and older lines must not change the new content.
    // Line feeds are only between the values of JSON, never inside
    const line = content.toString().replaceAll('\n', ' ')
    this.#journal.add(LineKind.CONTENT + table.journalKind + line, table.isVital)
  }

  /** Applies a change of the master. */
  apply(line: string): void {
    const table = this.#replay(line)
    if (!table) return
    this.#changed.add(table)
    this.#journal.add(line, table.isVital)
  }

  /** @returns the changed table; undefined if this version does not have it */
  #replay(line: string): MetadataTable | undefined {
    const kind = line[0]
    const isWhole = kind === LineKind.VERSION || kind === LineKind.CONTENT
    const letter = isWhole ? line[1] : kind
    const table = this.#tables.find(({ journalKind }) => journalKind === letter)
    if (!table) return undefined
    if (!isWhole) table.replay(line.slice(1))
    else if (kind === LineKind.CONTENT)
      table.load(JsonFields.ofFile(Buffer.from(line.slice(2)), table.fileName))
    else {
      const [counter = 0, stateVersion = 0, timestamp = 0] = line.slice(2).split(' ').map(Number)
      table.dataVersion = { counter, stateVersion, timestamp }
    }
    return table
  }

  /** Whether a broker has used this folder before. */
  get isThere(): boolean {
    return hasMetadata(this.#host.disk, this.#rootDir)
  }

  /** Writes all changes to the JSON files now. */
  async fold(): Promise<void> {
    this.#folding = this.#folding.then(() => this.#fold())
    await this.#folding
  }

  /** Writes all changes to the JSON files and stops. */
  async close(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#folding
    await this.#fold()
    this.#journal.close()
  }

  /**
   * Creates the folders and syncs their names. Otherwise a power failure could remove them with
   * their files.
   */
  #makeDirs(): void {
    const { disk } = this.#host
    if (disk.statSync(this.#dir)) return
    disk.mkdirSync(this.#dir)
    disk.mkdirSync(`${this.#rootDir}/ternmq/journal`)
    disk.syncDirSync(`${this.#rootDir}/ternmq`)
    disk.syncDirSync(this.#rootDir)
  }

  #arm(): void {
    if (this.#isStopped) return
    this.#timer = this.#host.clock.after(FOLD_INTERVAL_MS, () => {
      void this.fold().finally(() => this.#arm())
    })
  }

  async #fold(): Promise<void> {
    if (this.#changed.size === 0) return
    const tables = [...this.#changed]
    this.#changed.clear()
    try {
      // begin a journal first, so that the files include everything in the older journals, which
      // are deleted afterwards
      const number = this.#journal.begin()
      // encode now, so that the files match the older journals exactly: with newer content, a power
      // failure could keep only some changes of a turn
      const contents = tables.map((table) => [table.fileName, table.encode()] as const)
      for (const [index, table] of tables.entries())
        if (this.#unlined.delete(table)) this.onContent?.(table.fileName, contents[index]?.[1] as Buffer)
      await this.#syncMessages()
      await this.#syncOlder(number)
      for (const [name, content] of contents)
        await replaceFile(this.#host.disk, `${this.#dir}/${name}`, content)
      await this.#journal.deleteOlder(number)
    } catch (error) {
      for (const table of tables) this.#changed.add(table)
      this.#host.log.warn({ error: messageOf(error) }, 'could not write the metadata files; retrying')
    }
  }

  /**
   * Syncs the log before offsets are written. An offset after a message means that the message was
   * consumed, sent back or popped. If the offset survived a power failure, but the results in the
   * log did not, the message would be lost.
   */
  async #syncMessages(): Promise<void> {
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

/** Whether a broker has used this folder before. */
export function hasMetadata(disk: Disk, rootDir: string): boolean {
  return [CONFIG_DIR, 'ternmq/journal'].some((dir) => disk.listSync(`${rootDir}/${dir}`).length > 0)
}
