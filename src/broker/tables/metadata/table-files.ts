import { backupPathOf, freeBytesIn, isBlank, temporaryPathOf } from '../../../base/atomic-file.ts'
import { errnoError } from '../../../base/host/errno-error.ts'
import type { Host } from '../../../base/host.ts'
import type { ReadSteps, Steps } from '../../../base/steps.ts'
import type { Protection } from '../../../base/store-file.ts'
import { TwinnedFile } from '../../../base/twinned-file.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { bytesOf, writeInSlices, writeInSteps } from '../../../protocol/json/sliced-json.ts'
import { type LoadedTable, prepareLoad } from './table-load.ts'

/** A table that is stored in a file. */
export interface FileBackedTable {
  /** Name of its file in `config/`. */
  readonly fileName: string
  /** Returns a snapshot of the file's content. Large parts are lazy, so that they can be written in time slices. */
  content(): FastJsonObject
}

/** How damage to a table file is detected and repaired. It applies to all tables, as `TableFiles` writes them all. */
export const TABLE_PROTECTION: Protection = { detectedBy: 'twin', repairedFrom: 'twin' }

/** A file up to this size is cheap enough to be written after each change. */
const SMALL_BYTES_MAX = 256 * 1024

/** Free space that a large file should leave for the journal while it is written. */
const SPARE_BYTES = 1024 * 1024

/**
 * RocketMQ's JSON files of the broker's tables. They are replaced atomically, and the previous
 * version is kept (R11). Their twins are in another folder, so that they survive the loss of `config/`.
 */
export class TableFiles {
  readonly #host: Host
  readonly #dir: string
  readonly #twinsDir: string
  readonly #fileSizes = new Map<FileBackedTable, number>()
  readonly #writeCounts = new Map<FileBackedTable, number>()
  /** Tables whose only valid version is the backup or the twin. */
  readonly #tablesOnlyInBackup = new Set<FileBackedTable>()

  constructor(host: Host, dir: string, twinsDir: string) {
    this.#twinsDir = twinsDir
    this.#host = host
    this.#dir = dir
  }

  /** Size of the table's file. */
  bytesOf(table: FileBackedTable): number {
    return this.#fileSizes.get(table) ?? 0
  }

  /** How often the table's file was written since the start. */
  writesOf(table: FileBackedTable): number {
    return this.#writeCounts.get(table) ?? 0
  }

  /** Whether the disk has hardly any free space. */
  get isDiskTight(): boolean {
    return freeBytesIn(this.#host.disk, this.#dir) < SPARE_BYTES
  }

  isSmall(table: FileBackedTable): boolean {
    return this.bytesOf(table) <= SMALL_BYTES_MAX
  }

  /**
   * Loads the newest valid version of a table.
   * @throws MqError storeUnreadable if its file, its twin and its backup are all unreadable
   */
  *load(table: FileBackedTable & LoadedTable): Steps {
    const { disk, log } = this.#host
    const path = this.#pathOf(table)
    const file = this.#fileOf(table)
    if (isBlank(disk, path) && !file.twin.read()) {
      log.error({ path }, 'the file is empty and has no backup; starting with an empty table')
      return
    }
    const sizes = this.#fileSizes
    const reading = yield* file.readInSteps(function* (content) {
      const load = yield* prepareLoad(table, content)
      load()
      sizes.set(table, content.length)
    })
    yield
    if (!file.repair(reading, this.#host)) this.#tablesOnlyInBackup.add(table)
  }

  /** Whether a table's file or its twin has changed on disk since it was read or written. */
  *isDamaged(table: FileBackedTable): ReadSteps<boolean> {
    const { path, twin } = this.#fileOf(table)
    return this.#fileSizes.has(table) && !(yield* twin.matches(path))
  }

  /** Reports that a damaged table is rewritten. A missing twin is no damage, because a full disk deletes twins. */
  reportRepair(table: FileBackedTable): void {
    const { path, twin } = this.#fileOf(table)
    if (!this.#host.disk.statSync(twin.path)) return
    this.#host.log.error(
      { file: table.fileName },
      'the file of a table differs from its twin; writing both again. Edit tables only while the broker is stopped',
    )
    this.#host.fileRepairs?.add(path)
  }

  /**
   * Writes a table in slices.
   * @throws the disk's error
   */
  async write(table: FileBackedTable, content: FastJsonObject): Promise<void> {
    const { clock, disk } = this.#host
    const pieces = await writeInSlices(content, clock, { isPretty: true })
    if (this.#hasSameContent(table, pieces)) return disk.syncDir(this.#dir)
    this.#makeRoom(table, bytesOf(pieces))
    await this.#fileOf(table).replace(pieces)
    this.#recordWrite(table, bytesOf(pieces))
  }

  /** Encodes a table for `writeSync`. */
  encode(table: FileBackedTable): Steps<Buffer[]> {
    return writeInSteps(table.content(), { isPretty: true })
  }

  /** Like `write`, but blocking, for startup. */
  writeSync(table: FileBackedTable, pieces: readonly Buffer[]): void {
    if (this.#hasSameContent(table, pieces)) return
    const content = Buffer.concat(pieces)
    this.#makeRoom(table, content.length)
    this.#fileOf(table).replaceSync(content)
    this.#recordWrite(table, content.length)
  }

  /**
   * Frees space on a full disk by deleting a large table file's `.bak`, and then its twin.
   * @throws ENOSPC if that is not enough, because a write attempt would take the last space from the journal
   */
  #makeRoom(table: FileBackedTable, bytes: number): void {
    if (bytes <= SMALL_BYTES_MAX) return
    const { disk } = this.#host
    const path = this.#pathOf(table)
    const freeBytes = freeBytesIn(this.#host.disk, this.#dir)
    if (freeBytes >= bytes + SPARE_BYTES) return
    const sizeOf = (name: string): number => disk.statSync(name)?.sizeBytes ?? 0
    // A kill may have left the temporary file behind.
    const leftBytes = sizeOf(temporaryPathOf(path))
    if (leftBytes > 0) disk.unlinkSync(temporaryPathOf(path))
    const backupBytes = this.#tablesOnlyInBackup.has(table) ? 0 : sizeOf(backupPathOf(path))
    const { twin } = this.#fileOf(table)
    const twinBytes = this.#tablesOnlyInBackup.has(table) ? 0 : sizeOf(twin.path)
    const lackingBytes = bytes - freeBytes - leftBytes - backupBytes
    if (lackingBytes > twinBytes) throw errnoError('ENOSPC', 'write', path)
    if (lackingBytes > 0) twin.delete()
    if (backupBytes > 0) disk.unlinkSync(backupPathOf(path))
  }

  #recordWrite(table: FileBackedTable, bytes: number): void {
    this.#fileSizes.set(table, bytes)
    this.#writeCounts.set(table, this.writesOf(table) + 1)
    this.#tablesOnlyInBackup.delete(table)
  }

  /**
   * Whether the file has this content already. Rewriting would keep the `.bak` from revealing an older release's
   * writes.
   */
  #hasSameContent(table: FileBackedTable, pieces: readonly Buffer[]): boolean {
    return bytesOf(pieces) <= SMALL_BYTES_MAX && this.#fileOf(table).has(Buffer.concat(pieces))
  }

  #fileOf(table: FileBackedTable): TwinnedFile {
    return new TwinnedFile(this.#host.disk, this.#pathOf(table), {
      twinPath: `${this.#twinsDir}/${table.fileName}`,
    })
  }

  #pathOf({ fileName }: FileBackedTable): string {
    return `${this.#dir}/${fileName}`
  }
}
