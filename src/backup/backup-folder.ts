import { createHash } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { File, Host } from '../base/host.ts'
import { offsetName, writeAll } from '../store/files/file-sequence.ts'
import { BucketShelf, type RemotePlace } from './bucket-shelf.ts'
import { DiskShelf } from './disk-shelf.ts'
import type { Job } from './job.ts'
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
import { FILES, LOG, MANIFESTS, SCRATCH, type Shelf } from './shelf.ts'

const NUMBER_DIGITS = 8
const UNFINISHED = 'unfinished'

export interface BackupPlace {
  /** The folder of the backups. With `remote`, the folder of a `file://` URL, or else empty. */
  readonly dir: string
  readonly remote?: RemotePlace | undefined
}

/** What an unfinished backup has: pieces by `SavedStore.dir`, and segments by that with `/segments`. */
export type Unfinished = Readonly<Record<string, readonly (Piece | SegmentFile)[]>>

interface Pruned {
  /** Of the deleted backups. */
  readonly numbers: number[]
  /** What is free now. */
  readonly bytes: number
  /** Numbers of the kept backups whose manifest is damaged. */
  readonly unreadable: number[]
}

/**
 * The folder with the backups of one store. Its files get their names when they are complete and
 * durable, and never change, so that copies of the folder are incremental too.
 *
 *     backups/NUMBER       a `Manifest`
 *     log/OFFSET-SHA256    a `Piece`
 *     files/SHA256         any other file
 *     unfinished           `Unfinished`
 *     leases/NUMBER        only in a bucket: see `BucketLease`
 */
export class BackupFolder {
  /** Its path or URL. */
  readonly dir: string
  readonly shelf: Shelf

  constructor(shelf: Shelf) {
    this.shelf = shelf
    this.dir = shelf.place
  }

  /** Opens it for reading. @throws BucketError */
  static async open(host: Host, { dir, remote }: BackupPlace): Promise<BackupFolder> {
    return new BackupFolder(remote ? await BucketShelf.open(host, remote) : new DiskShelf(host.disk, dir))
  }

  /** Keeps other backups out while it is written. @throws MqError; the disk's error */
  static async during<Result>(
    host: Host,
    { dir, remote }: BackupPlace,
    write: (folder: BackupFolder) => Promise<Result>,
  ): Promise<Result> {
    const shelf = await (remote ? BucketShelf.take(host, remote) : DiskShelf.take(host, dir))
    try {
      await shelf.refresh()
      return await write(new BackupFolder(shelf))
    } finally {
      await shelf.release()
    }
  }

  /** Numbers of the backups, ascending. */
  get numbers(): number[] {
    const names = this.shelf.namesIn(MANIFESTS)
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
    return `${this.dir}/${manifestKeyOf(number)}`
  }

  /** @returns undefined if it is damaged */
  async manifestOf(number: number): Promise<Manifest | undefined> {
    return decodeManifest(
      (await this.shelf.read(manifestKeyOf(number))) ?? Buffer.alloc(0),
      this.manifestPathOf(number),
    )
  }

  pathOf(stored: Stored): string {
    return `${this.dir}/${keyOf(stored)}`
  }

  /** Undefined if its file is missing. */
  sizeOf(stored: Stored): number | undefined {
    return this.shelf.sizeOf(keyOf(stored))
  }

  /** Whether its file is there, with the right size. */
  has(stored: Stored): boolean {
    return this.sizeOf(stored) === stored.bytes
  }

  /** See `Shelf.chunksOf`. */
  chunksOf(stored: Stored, job: Job): AsyncIterable<Buffer> {
    return this.shelf.chunksOf(keyOf(stored), stored.bytes, job)
  }

  /** Begins a file. Only one can be written at a time. */
  create(): NewFile {
    return new NewFile(this.shelf)
  }

  /** What the last backup has copied, if it was not finished. Damage only means that it is copied again. */
  async readUnfinished(): Promise<Unfinished> {
    return JSON.parse(unsealed((await this.shelf.read(UNFINISHED)) ?? Buffer.alloc(0)) ?? '{}')
  }

  noteUnfinished(unfinished: Unfinished): Promise<void> {
    return this.shelf.commit(UNFINISHED, sealed(unfinished))
  }

  /** Makes a backup exist, after all that it names is durable. @returns its number */
  async finish(manifest: Manifest): Promise<number> {
    await this.shelf.refresh()
    const lost = storedIn(manifest).find((stored) => !this.has(stored))
    if (lost) throw new MqError('busy', `${this.pathOf(lost)} was deleted during the backup: back up again`)
    const number = (this.numbers.at(-1) ?? 0) + 1
    await this.shelf.commit(manifestKeyOf(number), sealed(manifest))
    return number
  }

  /**
   * Deletes all but the newest backups, and then the files that none of these needs.
   * No file is deleted while a kept manifest is unreadable, because the next read may succeed.
   * @param own a backup under way, whose files stay too, or the manifest that was just written
   */
  async prune(keep: number, own: { unfinished?: Unfinished; newest?: Manifest }): Promise<Pruned> {
    const { newest, unfinished } = own
    const { shelf } = this
    const numbers = this.numbers.slice(0, -keep)
    const isDone = !unfinished && shelf.sizeOf(UNFINISHED) !== undefined
    await shelf.delete([...numbers.map(manifestKeyOf), ...(isDone ? [UNFINISHED] : [])])
    const needed = new Set(Object.values(unfinished ?? {}).flatMap((pieces) => pieces.map(keyOf)))
    const unreadable: number[] = []
    const kept = this.numbers
    for (const number of kept) {
      const manifest = newest && number === kept.at(-1) ? newest : await this.manifestOf(number)
      if (manifest) for (const stored of storedIn(manifest)) needed.add(keyOf(stored))
      else unreadable.push(number)
    }
    if (unreadable.length > 0) return { numbers, bytes: 0, unreadable }
    const keys = [LOG, FILES].flatMap((dir) =>
      shelf.namesIn(dir).flatMap((name) => (/^(\d{20}-)?[0-9a-f]{64}$/.test(name) ? `${dir}/${name}` : [])),
    )
    const unneeded = [SCRATCH, ...keys].filter((key) => !needed.has(key) && shelf.sizeOf(key) !== undefined)
    const bytes = unneeded.reduce((sum, key) => sum + (shelf.sizeOf(key) ?? 0), 0)
    await shelf.delete(unneeded)
    return { numbers, bytes, unreadable }
  }
}

function manifestKeyOf(number: number): string {
  return `${MANIFESTS}/${String(number).padStart(NUMBER_DIGITS, '0')}`
}

function keyOf(stored: Stored | Piece): string {
  return 'from' in stored ? `${LOG}/${offsetName(stored.from)}-${stored.sha256}` : `${FILES}/${stored.sha256}`
}

/** A file of the backup whose name depends on its content. */
export class NewFile {
  bytes = 0
  readonly #shelf: Shelf
  readonly #hash = createHash('sha256')
  #file: File | undefined

  constructor(shelf: Shelf) {
    const { disk, path } = shelf.scratch
    this.#shelf = shelf
    // after a failed sync, the same file might never become durable
    if (disk.statSync(path)) disk.unlinkSync(path)
    this.#file = disk.openSync(path, 'create')
  }

  add(bytes: Buffer): void {
    if (this.#file) writeAll(this.#file, bytes, this.bytes)
    this.#hash.update(bytes)
    this.bytes += bytes.length
  }

  /** Gives the file its name. @param describe can read it at `path` */
  async keep<Kept extends Stored>(describe: (stored: Stored, path: string) => Kept): Promise<Kept> {
    const kept = describe({ bytes: this.bytes, sha256: this.#hash.digest('hex') }, this.#shelf.scratch.path)
    const file = this.#file
    this.#file = undefined
    if (file) await this.#shelf.keep(keyOf(kept), file)
    return kept
  }

  /** Must be called in any case. What was not kept stays until the next file begins. */
  close(): void {
    this.#file?.closeSync()
    this.#file = undefined
  }
}
