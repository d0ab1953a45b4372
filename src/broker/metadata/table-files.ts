import {
  backupOf,
  isBlank,
  readingNewest,
  replaceFileSync,
  replaceFileWithPieces,
  temporaryOf,
} from '../../base/atomic-file.ts'
import { errnoError } from '../../base/host/errno-error.ts'
import type { Host } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import type { Protection } from '../../base/store-file.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { bytesOf, writeInSlices, writeInSteps } from '../../protocol/json/sliced-json.ts'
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
 * version is kept (R11).
 */
export class TableFiles {
  readonly #host: Host
  readonly #dir: string
  readonly #bytes = new Map<FiledTable, number>()
  /** Tables whose only valid version is the backup. */
  readonly #inBackup = new Set<FiledTable>()

  constructor(host: Host, dir: string) {
    this.#host = host
    this.#dir = dir
  }

  /** Size of the table's file. */
  bytesOf(table: FiledTable): number {
    return this.#bytes.get(table) ?? 0
  }

  /** Whether the disk has hardly any free space. */
  get isDiskTight(): boolean {
    return this.#freeBytes() < SPARE_BYTES
  }

  isSmall(table: FiledTable): boolean {
    return this.bytesOf(table) <= SMALL_BYTES_MAX
  }

  /**
   * Loads the newest valid version of a table.
   * @throws MqError storeUnreadable if its file and its backup are both unreadable
   */
  *load(table: FiledTable & LoadedTable): Steps {
    const { disk, log } = this.#host
    const path = this.#pathOf(table)
    if (isBlank(disk, path)) {
      log.error({ path }, 'the file is empty and has no backup; starting with an empty table')
      return
    }
    const sizes = this.#bytes
    const found = yield* readingNewest(disk, path, function* (content) {
      const load = yield* prepareLoad(table, content)
      load()
      sizes.set(table, content.length)
    })
    if (!found?.isBackup) return
    this.#inBackup.add(table)
    log.error({ path }, 'the file is missing or unreadable; using its backup')
  }

  /**
   * Writes a table in slices.
   * @throws the disk's error
   */
  async write(table: FiledTable, content: FastJsonObject): Promise<void> {
    const { clock, disk } = this.#host
    const pieces = await writeInSlices(content, clock, { isPretty: true })
    this.#makeRoom(table, bytesOf(pieces))
    await replaceFileWithPieces(disk, this.#pathOf(table), pieces)
    this.#written(table, bytesOf(pieces))
  }

  /** Encodes a table for `writeSync`. */
  encode(table: FiledTable): Steps<Buffer[]> {
    return writeInSteps(table.content(), { isPretty: true })
  }

  /** Like `write`, but blocking, for the start. */
  writeSync(table: FiledTable, pieces: readonly Buffer[]): void {
    const content = Buffer.concat(pieces)
    this.#makeRoom(table, content.length)
    replaceFileSync(this.#host.disk, this.#pathOf(table), content)
    this.#written(table, content.length)
  }

  /**
   * On a full disk, a large file takes the space of its backup. The present file is the next backup.
   * @throws ENOSPC if that is not enough: an attempt would take the last space from the journal
   */
  #makeRoom(table: FiledTable, bytes: number): void {
    if (bytes <= SMALL_BYTES_MAX) return
    const { disk } = this.#host
    const path = this.#pathOf(table)
    const freeBytes = this.#freeBytes()
    if (freeBytes >= bytes + SPARE_BYTES) return
    const sizeOf = (name: string): number => disk.statSync(name)?.sizeBytes ?? 0
    // a kill may have left it
    const leftBytes = sizeOf(temporaryOf(path))
    if (leftBytes > 0) disk.unlinkSync(temporaryOf(path))
    const backupBytes = this.#inBackup.has(table) ? 0 : sizeOf(backupOf(path))
    if (freeBytes + leftBytes + backupBytes < bytes) throw errnoError('ENOSPC', 'write', path)
    if (backupBytes > 0) disk.unlinkSync(backupOf(path))
  }

  #freeBytes(): number {
    try {
      return this.#host.disk.space(this.#dir).freeBytes
    } catch {
      // the store logs that it cannot measure the disk, and the write shows whether there is space
      return Number.POSITIVE_INFINITY
    }
  }

  #written(table: FiledTable, bytes: number): void {
    this.#bytes.set(table, bytes)
    this.#inBackup.delete(table)
  }

  #pathOf({ fileName }: FiledTable): string {
    return `${this.#dir}/${fileName}`
  }
}
