import { createHash } from 'node:crypto'
import { dirname } from 'node:path'
import { readFile } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { Disk, File } from '../base/host.ts'
import { replaceAloneSync } from '../base/lone-file.ts'
import { offsetName, writeAll } from '../store/files/file-sequence.ts'
import {
  decodeManifest,
  type Manifest,
  type Piece,
  type SegmentFile,
  type Stored,
  sealed,
  storedIn,
  unsealed,
} from './manifest.ts'

const NUMBER_DIGITS = 8
const [MANIFESTS, LOG, FILES] = ['backups', 'log', 'files']

/** What an unfinished backup has: pieces by `SavedStore.dir`, and segments by that with `/segments`. */
export type Unfinished = Readonly<Record<string, readonly (Piece | SegmentFile)[]>>

/**
 * The folder with the backups of one store. Its files get their names when they are complete and
 * durable, and never change, so that copies of the folder are incremental too.
 *
 *     backups/NUMBER       a `Manifest`
 *     log/OFFSET-SHA256    a `Piece`
 *     files/SHA256         any other file
 *     unfinished           `Unfinished`
 */
export class BackupFolder {
  readonly dir: string
  readonly disk: Disk

  constructor(disk: Disk, dir: string) {
    this.disk = disk
    this.dir = dir
  }

  /** Numbers of the backups, ascending. */
  get numbers(): number[] {
    const names = this.disk.listSync(`${this.dir}/${MANIFESTS}`)
    return names.filter((name) => /^\d{8}$/.test(name)).map(Number)
  }

  /**
   * Like `numbers`, for a folder that must have a backup.
   * @throws MqError notFound
   */
  requireNumbers(): number[] {
    const { numbers } = this
    if (numbers.length > 0) return numbers
    throw new MqError('notFound', `${this.dir} has no finished backup: give the folder of ternmq backup`)
  }

  manifestPathOf(number: number): string {
    return `${this.dir}/${MANIFESTS}/${String(number).padStart(NUMBER_DIGITS, '0')}`
  }

  /** @returns undefined if it is damaged */
  manifestOf(number: number): Manifest | undefined {
    const path = this.manifestPathOf(number)
    return decodeManifest(readFile(this.disk, path) ?? Buffer.alloc(0), path)
  }

  pathOf(stored: Stored | Piece): string {
    const { sha256 } = stored
    return `${this.dir}/${'from' in stored ? `${LOG}/${offsetName(stored.from)}-${sha256}` : `${FILES}/${sha256}`}`
  }

  /** Whether its file is there, with the right size. */
  has(stored: Stored): boolean {
    return this.disk.statSync(this.pathOf(stored))?.sizeBytes === stored.bytes
  }

  /**
   * Creates the folder, unless it has backups. Its parent must exist: it may be a disk that is not mounted.
   * @throws MqError invalidParameter if it has something else
   */
  prepare(): void {
    const { dir, disk } = this
    const parent = dirname(dir)
    if (!disk.statSync(parent)) throw refusal(`${parent} does not exist: create or mount it first`)
    if (disk.statSync(dir)?.isDirectory === false) throw refusal(`${dir} is a file: give a folder`)
    const isNew = !disk.statSync(dir)
    const names = disk.listSync(dir)
    if (
      names.length > 0 &&
      !(names.includes(MANIFESTS) && names.every(isOwnName)) &&
      this.numbers.length === 0
    )
      throw refusal(`${dir} has other files than backups, such as ${names[0]}: give a new or empty folder`)
    for (const name of [MANIFESTS, LOG, FILES]) {
      disk.mkdirSync(`${dir}/${name}`)
      disk.syncDirSync(dir)
    }
    if (isNew) disk.syncDirSync(parent)
  }

  /** Begins a file. Only one can be written at a time. */
  create(): NewFile {
    return new NewFile(this.disk, this.#temporaryPath)
  }

  /** What the last backup has copied, if it was not finished. Damage only means that it is copied again. */
  readUnfinished(): Unfinished {
    return JSON.parse(unsealed(readFile(this.disk, this.#unfinishedPath) ?? Buffer.alloc(0)) ?? '{}')
  }

  noteUnfinished(unfinished: Unfinished): void {
    this.disk.syncDirSync(`${this.dir}/${LOG}`)
    replaceAloneSync(this.disk, this.#unfinishedPath, sealed(unfinished))
  }

  /** Makes a backup exist, after all that it names is durable. @returns its number */
  finish(manifest: Manifest): number {
    const { dir, disk } = this
    const number = (this.numbers.at(-1) ?? 0) + 1
    for (const name of [LOG, FILES]) disk.syncDirSync(`${dir}/${name}`)
    replaceAloneSync(disk, this.manifestPathOf(number), sealed(manifest))
    return number
  }

  /**
   * Deletes all but the newest backups, and then the files that none of these needs.
   * @param unfinished a backup under way, whose files stay too
   * @returns the numbers of the deleted backups, and the bytes that are free now
   */
  prune(keep: number, unfinished?: Unfinished): { readonly numbers: number[]; readonly bytes: number } {
    const { dir, disk } = this
    const numbers = this.numbers.slice(0, -keep)
    for (const number of numbers) disk.unlinkSync(this.manifestPathOf(number))
    disk.syncDirSync(`${dir}/${MANIFESTS}`)
    const begun = Object.values(unfinished ?? {}).flatMap((pieces) => pieces.map((each) => this.pathOf(each)))
    const needed = new Set(begun)
    if (!unfinished && disk.statSync(this.#unfinishedPath)) disk.unlinkSync(this.#unfinishedPath)
    for (const number of this.numbers) {
      const manifest = this.manifestOf(number)
      for (const stored of manifest ? storedIn(manifest) : []) needed.add(this.pathOf(stored))
    }
    return { numbers, bytes: this.#deleteAllBut(needed) }
  }

  /** @returns the bytes that are free now */
  #deleteAllBut(needed: ReadonlySet<string>): number {
    const { dir, disk } = this
    const paths = [LOG, FILES].flatMap((name) =>
      disk
        .listSync(`${dir}/${name}`)
        .filter((each) => /^(\d{20}-)?[0-9a-f]{64}$/.test(each))
        .map((each) => `${dir}/${name}/${each}`),
    )
    let bytes = 0
    for (const path of [this.#temporaryPath, ...paths]) {
      const stat = needed.has(path) ? undefined : disk.statSync(path)
      if (!stat) continue
      disk.unlinkSync(path)
      bytes += stat.sizeBytes
    }
    return bytes
  }

  get #unfinishedPath(): string {
    return `${this.dir}/unfinished`
  }

  get #temporaryPath(): string {
    return `${this.dir}/copy.tmp`
  }
}

/** The lock has a file and the folder `ternmq`. */
function isOwnName(name: string): boolean {
  return [MANIFESTS, LOG, FILES, 'ternmq'].includes(name) || /^(lock|unfinished|copy\.tmp|\.)/.test(name)
}

function refusal(message: string): MqError {
  return new MqError('invalidParameter', message)
}

/** A file of the backup whose name depends on its content. */
export class NewFile {
  bytes = 0
  readonly #disk: Disk
  readonly #path: string
  readonly #hash = createHash('sha256')
  #file: File | undefined

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#path = path
    // after a failed sync, the same file might never become durable
    if (disk.statSync(path)) disk.unlinkSync(path)
    this.#file = disk.openSync(path, 'create')
  }

  add(bytes: Buffer): void {
    if (this.#file) writeAll(this.#file, bytes, this.bytes)
    this.#hash.update(bytes)
    this.bytes += bytes.length
  }

  /** Syncs the file and renames it. */
  async keep<Kept extends Stored>(folder: BackupFolder, describe: (stored: Stored) => Kept): Promise<Kept> {
    await this.#file?.datasync(true)
    this.close()
    const kept = describe({ bytes: this.bytes, sha256: this.#hash.digest('hex') })
    this.#disk.renameSync(this.#path, folder.pathOf(kept))
    return kept
  }

  /** Must be called in any case. What was not kept stays until the next file begins. */
  close(): void {
    this.#file?.closeSync()
    this.#file = undefined
  }
}
