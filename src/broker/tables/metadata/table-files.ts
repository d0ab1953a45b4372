import { backupOf, freeBytesIn, isBlank, temporaryOf } from '../../../base/atomic-file.ts'
import { errnoError } from '../../../base/host/errno-error.ts'
import type { Host } from '../../../base/host.ts'
import type { ReadSteps, Steps } from '../../../base/steps.ts'
import type { Protection } from '../../../base/store-file.ts'
import { TwinnedFile } from '../../../base/twinned-file.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { bytesOf, writeInSlices, writeInSteps } from '../../../protocol/json/sliced-json.ts'
import { type LoadedTable, prepareLoad } from './table-load.ts'

/** A table that has a file. */
export interface FiledTable {
  /** Name of its file in `config/`. */
  readonly fileName: string
  /**
   * Returns the content of its file. Later changes of the table must leave it as it is. Large parts
   * are lazy, so that they can be written in slices.
   */
  content(): FastJsonObject
}

/** No table can do without it: `TableFiles` writes the files of all. */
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
  readonly #bytes = new Map<FiledTable, number>()
  readonly #writes = new Map<FiledTable, number>()
  /** Tables whose only valid version is the backup or the twin. */
  readonly #inBackup = new Set<FiledTable>()

  constructor(host: Host, dir: string, twinsDir: string) {
    this.#twinsDir = twinsDir
    this.#host = host
    this.#dir = dir
  }

  /** Size of the table's file. */
  bytesOf(table: FiledTable): number {
    return this.#bytes.get(table) ?? 0
  }

  /** How often the table's file was written since the start. */
  writesOf(table: FiledTable): number {
    return this.#writes.get(table) ?? 0
  }

  /** Whether the disk has hardly any free space. */
  get isDiskTight(): boolean {
    return freeBytesIn(this.#host.disk, this.#dir) < SPARE_BYTES
  }

  isSmall(table: FiledTable): boolean {
    return this.bytesOf(table) <= SMALL_BYTES_MAX
  }

  /**
   * Loads the newest valid version of a table.
   * @throws MqError storeUnreadable if its file, its twin and its backup are all unreadable
   */
  *load(table: FiledTable & LoadedTable): Steps {
    const { disk, log } = this.#host
    const path = this.#pathOf(table)
    const file = this.#fileOf(table)
    if (isBlank(disk, path) && !file.twin.read()) {
      log.error({ path }, 'the file is empty and has no backup; starting with an empty table')
      return
    }
    const sizes = this.#bytes
    const reading = yield* file.reading(function* (content) {
      const load = yield* prepareLoad(table, content)
      load()
      sizes.set(table, content.length)
    })
    yield
    if (!file.mend(reading, this.#host)) this.#inBackup.add(table)
  }

  /** Whether a file or its twin has changed since it was read or written. */
  *isDamaged(table: FiledTable): ReadSteps<boolean> {
    const { path, twin } = this.#fileOf(table)
    return this.#bytes.has(table) && !(yield* twin.matches(path))
  }

  /** Reports that a damaged table is written again. A missing twin is no damage: a full disk gives it up. */
  reportRepair(table: FiledTable): void {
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
  async write(table: FiledTable, content: FastJsonObject): Promise<void> {
    const { clock, disk } = this.#host
    const pieces = await writeInSlices(content, clock, { isPretty: true })
    if (this.#has(table, pieces)) return disk.syncDir(this.#dir)
    this.#makeRoom(table, bytesOf(pieces))
    await this.#fileOf(table).replace(pieces)
    this.#written(table, bytesOf(pieces))
  }

  /** Encodes a table for `writeSync`. */
  encode(table: FiledTable): Steps<Buffer[]> {
    return writeInSteps(table.content(), { isPretty: true })
  }

  /** Like `write`, but blocking, for the start. */
  writeSync(table: FiledTable, pieces: readonly Buffer[]): void {
    if (this.#has(table, pieces)) return
    const content = Buffer.concat(pieces)
    this.#makeRoom(table, content.length)
    this.#fileOf(table).replaceSync(content)
    this.#written(table, content.length)
  }

  /**
   * On a full disk, a large file takes the space of its backup, then that of its twin. The present file is the next backup.
   * @throws ENOSPC if that is not enough: an attempt would take the last space from the journal
   */
  #makeRoom(table: FiledTable, bytes: number): void {
    if (bytes <= SMALL_BYTES_MAX) return
    const { disk } = this.#host
    const path = this.#pathOf(table)
    const freeBytes = freeBytesIn(this.#host.disk, this.#dir)
    if (freeBytes >= bytes + SPARE_BYTES) return
    const sizeOf = (name: string): number => disk.statSync(name)?.sizeBytes ?? 0
    // a kill may have left it
    const leftBytes = sizeOf(temporaryOf(path))
    if (leftBytes > 0) disk.unlinkSync(temporaryOf(path))
    const backupBytes = this.#inBackup.has(table) ? 0 : sizeOf(backupOf(path))
    const { twin } = this.#fileOf(table)
    const twinBytes = this.#inBackup.has(table) ? 0 : sizeOf(twin.path)
    const lackingBytes = bytes - freeBytes - leftBytes - backupBytes
    if (lackingBytes > twinBytes) throw errnoError('ENOSPC', 'write', path)
    if (lackingBytes > 0) twin.delete()
    if (backupBytes > 0) disk.unlinkSync(backupOf(path))
  }

  #written(table: FiledTable, bytes: number): void {
    this.#bytes.set(table, bytes)
    this.#writes.set(table, this.writesOf(table) + 1)
    this.#inBackup.delete(table)
  }

  /** A write of the same content would make the `.bak` equal to the file, and hide the next write of an older program. */
  #has(table: FiledTable, pieces: readonly Buffer[]): boolean {
    return bytesOf(pieces) <= SMALL_BYTES_MAX && this.#fileOf(table).has(Buffer.concat(pieces))
  }

  #fileOf(table: FiledTable): TwinnedFile {
    return new TwinnedFile(this.#host.disk, this.#pathOf(table), {
      twinPath: `${this.#twinsDir}/${table.fileName}`,
    })
  }

  #pathOf({ fileName }: FiledTable): string {
    return `${this.#dir}/${fileName}`
  }
}
