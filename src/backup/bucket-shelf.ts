import { crc32 } from 'node:zlib'
import { type Bucket, bodyOf } from '../base/bucket.ts'
import { createOwn } from '../base/conditional-writes.ts'
import { MqError } from '../base/errors.ts'
import type { File, Host } from '../base/host.ts'
import { sideBySide } from '../base/side-by-side.ts'
import { BucketLease } from './bucket-lease.ts'
import { CHUNK_BYTES, type Job } from './job.ts'
import { DOWNLOADS, objectChunks } from './object-chunks.ts'
import { LEASES, MANIFESTS, type Shelf } from './shelf.ts'

/** Deletions after one renewal of the lease. */
const DELETES = 16

export interface RemotePlace {
  /** The caller closes it. */
  readonly bucket: Bucket
  /** An existing folder for one file at a time. */
  readonly scratchDir: string
  /** Whether the server may ignore conditional writes. */
  readonly isSingleWriter: boolean
}

/** Backups in a bucket. It lists the objects once, and then follows its own changes. */
export class BucketShelf implements Shelf {
  readonly place: string
  readonly takesSecrets = false
  readonly streams: number = DOWNLOADS
  readonly scratch: Shelf['scratch']
  readonly #bucket: Bucket
  readonly #lease: BucketLease
  #sizes = new Map<string, number>()

  private constructor(host: Host, { bucket, scratchDir }: RemotePlace) {
    this.place = bucket.url
    this.scratch = {
      disk: host.disk,
      path: `${scratchDir}/ternmq-backup-${host.random.bytes(8).toString('hex')}.tmp`,
    }
    this.#bucket = bucket
    this.#lease = new BucketLease(host, bucket)
  }

  /** Only for reading. @throws BucketError */
  static async open(host: Host, place: RemotePlace): Promise<BucketShelf> {
    const shelf = new BucketShelf(host, place)
    await shelf.refresh()
    return shelf
  }

  /** @throws MqError invalidParameter, storeLocked; BucketError */
  static async take(host: Host, place: RemotePlace): Promise<BucketShelf> {
    const shelf = await BucketShelf.open(host, place)
    const [first] = shelf.#sizes.keys()
    // that includes the backups of a plain folder, which have secrets and another lock
    if (first !== undefined && shelf.namesIn(LEASES).length === 0)
      throw new MqError(
        'invalidParameter',
        `${shelf.place} has objects that no backup to a URL has written, such as ${first}: give a new or empty prefix`,
      )
    await shelf.#lease.take(place.isSingleWriter)
    return shelf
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
    if (key.startsWith(MANIFESTS)) {
      await this.#lease.renew()
      if (!(await createOwn(bucket, key, content, undefined, this.#lease.hold)))
        throw new MqError(
          'storeLocked',
          `another backup has just written ${this.place}/${key}: back up again`,
        )
    } else await bucket.put(key, bodyOf(content))
    this.#sizes.set(key, content.length)
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += DELETES) {
      await this.#lease.renew()
      await sideBySide(keys.slice(at, at + DELETES), DELETES, (key) => {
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
