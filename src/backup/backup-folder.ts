import { createHash } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { File, Host } from '../base/host.ts'
import { offsetName, writeAll } from '../store/files/file-sequence.ts'
import { type BackupTarget, FILES_DIR, LOG_DIR, MANIFESTS_DIR, SCRATCH_FILE } from './backup-target.ts'
import { type BucketLocation, BucketTarget } from './bucket-target.ts'
import { DiskTarget } from './disk-target.ts'
import type { Job } from './job.ts'
import {
  type BackupLogPiece,
  blobsIn,
  decodeManifest,
  encodeWithChecksum,
  type Manifest,
  type SegmentFile,
  type StoredBlob,
  verifiedJsonOf,
} from './manifest.ts'

const BACKUP_NUMBER_DIGITS = 8
const UNFINISHED_FILE = 'unfinished'

export interface BackupLocation {
  /** The backup folder's path. For a `remote` location, the folder of its `file://` URL, or else empty. */
  readonly dir: string
  readonly remote?: BucketLocation | undefined
}

/** Progress of an unfinished backup: log pieces under the key `SavedStore.dir`, segments under `<dir>/segments`. */
export type UnfinishedBackup = Readonly<Record<string, readonly (BackupLogPiece | SegmentFile)[]>>

interface PruneResult {
  /** The sequence numbers of the deleted backups. */
  readonly numbers: number[]
  /** Number of bytes freed. */
  readonly bytes: number
  /** The sequence numbers of the kept backups whose manifest is damaged. */
  readonly unreadable: number[]
}

/**
 * The folder with the backups of one store. Its files get their names when they are complete and durable, and never
 * change, so that copies of the folder are incremental too.
 *
 *     backups/NUMBER       a `Manifest`
 *     log/OFFSET-SHA256    a `BackupLogPiece`
 *     files/SHA256         any other file
 *     unfinished           `UnfinishedBackup`
 *     leases/NUMBER        only in a bucket: see `BucketLease`
 */
export class BackupFolder {
  /** The folder's path or URL. */
  readonly dir: string
  readonly target: BackupTarget

  constructor(backupTarget: BackupTarget) {
    this.target = backupTarget
    this.dir = backupTarget.place
  }

  /** Opens a backup folder for reading. @throws BucketError */
  static async open(host: Host, { dir, remote }: BackupLocation): Promise<BackupFolder> {
    return new BackupFolder(remote ? await BucketTarget.open(host, remote) : new DiskTarget(host.disk, dir))
  }

  /** Runs `write` while the folder is locked against other backups. @throws MqError; the disk's error */
  static async withLock<Result>(
    host: Host,
    { dir, remote }: BackupLocation,
    write: (folder: BackupFolder) => Promise<Result>,
  ): Promise<Result> {
    const backupTarget = await (remote
      ? BucketTarget.openLocked(host, remote)
      : DiskTarget.openLocked(host, dir))
    try {
      await backupTarget.refresh()
      return await write(new BackupFolder(backupTarget))
    } finally {
      await backupTarget.release()
    }
  }

  /** The sequence numbers of the folder's backups, ascending. */
  get backupNumbers(): number[] {
    const names = this.target.namesIn(MANIFESTS_DIR)
    return names.filter((name) => /^\d{8}$/.test(name)).map(Number)
  }

  /**
   * Returns the sequence numbers of the folder's backups.
   * @throws MqError notFound if there is no backup
   */
  requireBackupNumbers(): number[] {
    const { backupNumbers } = this
    if (backupNumbers.length > 0) return backupNumbers
    throw new MqError('notFound', `${this.dir} has no finished backup: give the folder of ternmq backup`)
  }

  manifestPathOf(number: number): string {
    return `${this.dir}/${manifestKeyOf(number)}`
  }

  /** @returns undefined if the manifest is damaged */
  async manifestOf(number: number): Promise<Manifest | undefined> {
    return decodeManifest(
      (await this.target.read(manifestKeyOf(number))) ?? Buffer.alloc(0),
      this.manifestPathOf(number),
    )
  }

  pathOf(stored: StoredBlob): string {
    return `${this.dir}/${keyOf(stored)}`
  }

  /** Returns the size of the stored file, or undefined if it is missing. */
  sizeOf(stored: StoredBlob): number | undefined {
    return this.target.sizeOf(keyOf(stored))
  }

  /** Whether the stored file exists and has the expected size. */
  has(stored: StoredBlob): boolean {
    return this.sizeOf(stored) === stored.bytes
  }

  /** Reads a stored file in chunks. Each chunk is valid until the next one. */
  chunksOf(stored: StoredBlob, job: Job): AsyncIterable<Buffer> {
    return this.target.chunksOf(keyOf(stored), stored.bytes, job)
  }

  /** Starts a new backup file. Only one can be written at a time. */
  create(): BackupFileWriter {
    return new BackupFileWriter(this.target)
  }

  /** Returns what an interrupted backup has already copied. If this list is damaged, the data is just copied again. */
  async readUnfinished(): Promise<UnfinishedBackup> {
    return JSON.parse(verifiedJsonOf((await this.target.read(UNFINISHED_FILE)) ?? Buffer.alloc(0)) ?? '{}')
  }

  saveUnfinished(unfinished: UnfinishedBackup): Promise<void> {
    return this.target.commit(UNFINISHED_FILE, encodeWithChecksum(unfinished))
  }

  /** Completes a backup by writing its manifest, after all its files are durable. @returns the backup's number */
  async finish(manifest: Manifest): Promise<number> {
    await this.target.refresh()
    const lost = blobsIn(manifest).find((stored) => !this.has(stored))
    if (lost) throw new MqError('busy', `${this.pathOf(lost)} was deleted during the backup: back up again`)
    const number = (this.backupNumbers.at(-1) ?? 0) + 1
    await this.target.commit(manifestKeyOf(number), encodeWithChecksum(manifest))
    return number
  }

  /**
   * Deletes all but the newest `keep` backups, and then the files that no backup needs. No file is deleted while a kept
   * manifest is unreadable, because the next read may succeed.
   * @param own the running backup, whose files stay too, or the manifest that was just written
   */
  async prune(keep: number, own: { unfinished?: UnfinishedBackup; newest?: Manifest }): Promise<PruneResult> {
    const { newest, unfinished } = own
    const { target: backupTarget } = this
    const numbers = this.backupNumbers.slice(0, -keep)
    const isDone = !unfinished && backupTarget.sizeOf(UNFINISHED_FILE) !== undefined
    await backupTarget.delete([...numbers.map(manifestKeyOf), ...(isDone ? [UNFINISHED_FILE] : [])])
    const needed = new Set(Object.values(unfinished ?? {}).flatMap((pieces) => pieces.map(keyOf)))
    const unreadable: number[] = []
    const kept = this.backupNumbers
    for (const number of kept) {
      const manifest = newest && number === kept.at(-1) ? newest : await this.manifestOf(number)
      if (manifest) for (const stored of blobsIn(manifest)) needed.add(keyOf(stored))
      else unreadable.push(number)
    }
    if (unreadable.length > 0) return { numbers, bytes: 0, unreadable }
    const keys = [LOG_DIR, FILES_DIR].flatMap((dir) =>
      backupTarget
        .namesIn(dir)
        .flatMap((name) => (/^(\d{20}-)?[0-9a-f]{64}$/.test(name) ? `${dir}/${name}` : [])),
    )
    const unneeded = [SCRATCH_FILE, ...keys].filter(
      (key) => !needed.has(key) && backupTarget.sizeOf(key) !== undefined,
    )
    const bytes = unneeded.reduce((sum, key) => sum + (backupTarget.sizeOf(key) ?? 0), 0)
    await backupTarget.delete(unneeded)
    return { numbers, bytes, unreadable }
  }
}

function manifestKeyOf(number: number): string {
  return `${MANIFESTS_DIR}/${String(number).padStart(BACKUP_NUMBER_DIGITS, '0')}`
}

function keyOf(stored: StoredBlob | BackupLogPiece): string {
  return 'from' in stored
    ? `${LOG_DIR}/${offsetName(stored.from)}-${stored.sha256}`
    : `${FILES_DIR}/${stored.sha256}`
}

/** Writes one backup file, which is named after the hash of its content. */
export class BackupFileWriter {
  bytes = 0
  readonly #target: BackupTarget
  readonly #hash = createHash('sha256')
  #file: File | undefined

  constructor(backupTarget: BackupTarget) {
    const { disk, path } = backupTarget.scratch
    this.#target = backupTarget
    // Always start with a new file: after a failed sync, the old one might never become durable.
    if (disk.statSync(path)) disk.unlinkSync(path)
    this.#file = disk.openSync(path, 'create')
  }

  add(bytes: Buffer): void {
    if (this.#file) writeAll(this.#file, bytes, this.bytes)
    this.#hash.update(bytes)
    this.bytes += bytes.length
  }

  /** Stores the written file under its content hash. @param describe builds the result from the file at `path` */
  async keep<Kept extends StoredBlob>(describe: (stored: StoredBlob, path: string) => Kept): Promise<Kept> {
    const kept = describe({ bytes: this.bytes, sha256: this.#hash.digest('hex') }, this.#target.scratch.path)
    const file = this.#file
    this.#file = undefined
    if (file) await this.#target.keep(keyOf(kept), file)
    return kept
  }

  /** Closes the file; always call this. A file that was not stored stays on disk until the next one is started. */
  close(): void {
    this.#file?.closeSync()
    this.#file = undefined
  }
}
