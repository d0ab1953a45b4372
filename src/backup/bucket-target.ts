import { crc32 } from 'node:zlib'
import { type Bucket, bodyOf } from '../base/bucket.ts'
import { createIdempotently } from '../base/conditional-writes.ts'
import { MqError } from '../base/errors.ts'
import type { File, Host } from '../base/host.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { type BackupTarget, LEASES_DIR, MANIFESTS_DIR } from './backup-target.ts'
import { BucketLease } from './bucket-lease.ts'
import { CHUNK_BYTES, type Job } from './job.ts'
import { DOWNLOADS, objectChunks } from './object-chunks.ts'

/** Number of objects that are deleted after each lease renewal. */
const DELETES_PER_RENEWAL = 16

export interface BucketLocation {
  /** The object storage bucket, which the caller must close. */
  readonly bucket: Bucket
  /** An existing local folder for temporary files, one at a time. */
  readonly scratchDir: string
  /** Whether only one process writes backups here, so that a server without conditional writes is acceptable. */
  readonly isSingleWriter: boolean
}

/** Stores backups in a bucket. Lists the objects once, and then tracks its own changes in memory. */
export class BucketTarget implements BackupTarget {
  readonly place: string
  readonly takesSecrets = false
  readonly streams: number = DOWNLOADS
  readonly scratch: BackupTarget['scratch']
  readonly #bucket: Bucket
  readonly #lease: BucketLease
  #sizes = new Map<string, number>()

  private constructor(host: Host, { bucket, scratchDir }: BucketLocation) {
    this.place = bucket.url
    this.scratch = {
      disk: host.disk,
      path: `${scratchDir}/ternmq-backup-${host.random.bytes(8).toString('hex')}.tmp`,
    }
    this.#bucket = bucket
    this.#lease = new BucketLease(host, bucket)
  }

  /** Opens the bucket for reading only. @throws BucketError */
  static async open(host: Host, place: BucketLocation): Promise<BucketTarget> {
    const backupTarget = new BucketTarget(host, place)
    await backupTarget.refresh()
    return backupTarget
  }

  /** @throws MqError invalidParameter, storeLocked; BucketError */
  static async openLocked(host: Host, place: BucketLocation): Promise<BucketTarget> {
    const backupTarget = await BucketTarget.open(host, place)
    const [first] = backupTarget.#sizes.keys()
    // Refuse a non-empty bucket without leases. It has other data, or folder backups, which use a different lock.
    if (first !== undefined && backupTarget.namesIn(LEASES_DIR).length === 0)
      throw new MqError(
        'invalidParameter',
        `${backupTarget.place} has objects that no backup to a URL has written, such as ${first}: give a new or empty prefix`,
      )
    await backupTarget.#lease.acquire(place.isSingleWriter)
    return backupTarget
  }

  namesIn(dir: string): string[] {
    return [...this.#sizes.keys()]
      .flatMap((key) => (key.startsWith(`${dir}/`) ? key.slice(dir.length + 1) : []))
      .sort()
  }

  sizeOf(key: string): number | undefined {
    return this.#sizes.get(key)
  }

  async refresh(): Promise<void> {
    this.#sizes = new Map((await this.#bucket.list('')).map(({ bytes, key }) => [key, bytes]))
  }

  read(key: string): Promise<Buffer | undefined> {
    return this.#bucket.get(key)
  }

  chunksOf(key: string, bytes: number, job: Job): AsyncIterable<Buffer> {
    return objectChunks({ bucket: this.#bucket, job }, key, { at: 0, bytes })
  }

  async keep(key: string, file: File): Promise<void> {
    try {
      const bytes = file.sizeSync()
      let crc = 0
      for (const chunk of chunksOf(file, bytes)) crc = crc32(chunk, crc)
      await this.#bucket.put(key, { bytes, crc, chunks: () => chunksOf(file, bytes) })
      this.#sizes.set(key, bytes)
    } finally {
      file.closeSync()
    }
  }

  async commit(key: string, content: Buffer): Promise<void> {
    const bucket = this.#bucket
    if (key.startsWith(MANIFESTS_DIR)) {
      await this.#lease.renew()
      if (!(await createIdempotently(bucket, key, content, undefined, this.#lease.hold)))
        throw new MqError(
          'storeLocked',
          `another backup has just written ${this.place}/${key}: back up again`,
        )
    } else await bucket.put(key, bodyOf(content))
    this.#sizes.set(key, content.length)
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += DELETES_PER_RENEWAL) {
      await this.#lease.renew()
      await mapConcurrently(keys.slice(at, at + DELETES_PER_RENEWAL), DELETES_PER_RENEWAL, (key) => {
        this.#sizes.delete(key)
        return this.#bucket.delete(key, this.#lease.hold)
      })
    }
  }

  async release(): Promise<void> {
    const { disk, path } = this.scratch
    await this.#lease.release()
    if (disk.statSync(path)) disk.unlinkSync(path)
  }
}

function* chunksOf(file: File, bytes: number): Generator<Buffer> {
  const buffer = Buffer.allocUnsafe(Math.min(bytes, CHUNK_BYTES))
  for (let at = 0; at < bytes; at += buffer.length) yield buffer.subarray(0, file.readSync(buffer, at))
}
