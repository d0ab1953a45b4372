import { type Bucket, bodyOf } from '../../base/bucket.ts'
import type { Clock, Random } from '../../base/host.ts'
import { longCrc32 } from '../../protocol/bytes/long-crc32.ts'
import { encodeDocument } from '../format/document.ts'
import { writeSpare } from '../format/spares.ts'
import { type ObjectKind, objectKeyOf, type StoredObject } from '../format/tier-manifest.ts'
import { type FilePart, PartReader } from './part-reader.ts'

/** Number of parallel uploads of one kind of object. */
export const PARALLEL_UPLOADS = 4

/** Uploads the objects of one owner. No key is used twice, so a request that arrives late replaces nothing. */
export class ObjectWriter {
  /** Keys of the objects whose upload is in progress. */
  readonly keysInProgress = new Set<string>()
  readonly reader: PartReader
  readonly #bucket: Bucket
  readonly #random: Random
  readonly #epoch: number

  constructor(bucket: Bucket, { clock, random }: { clock: Clock; random: Random }, epoch: number) {
    this.reader = new PartReader(clock)
    this.#bucket = bucket
    this.#random = random
    this.#epoch = epoch
  }

  /** Uploads a value as a JSON document, and returns its object key. */
  writeDocument(value: unknown): Promise<string> {
    return writeDocument(this.#bucket, this.#random, this.#epoch, value)
  }

  /** Uploads a value as a JSON document plus a backup copy, and returns its object key. */
  async writeDocumentWithSpare(value: unknown): Promise<string> {
    const key = await this.writeDocument(value)
    await writeSpare(this.#bucket, key, value)
    return key
  }

  /**
   * Uploads file parts as one object. Reads them twice, because the checksum is sent before the content.
   * @param check gets the chunks of the first pass
   */
  async parts(
    kind: ObjectKind,
    parts: readonly FilePart[],
    check?: (chunk: Buffer, at: number) => void,
  ): Promise<StoredObject> {
    let [bytes, crc] = [0, 0]
    for await (const chunk of this.reader.chunksOf(parts)) {
      check?.(chunk, bytes)
      crc = longCrc32(chunk, crc)
      bytes += chunk.length
    }
    return this.writePartsWithCrc(kind, parts, crc)
  }

  /** Uploads file parts as one object with a known checksum. The upload fails if the content does not match it. */
  async writePartsWithCrc(kind: ObjectKind, parts: readonly FilePart[], crc: number): Promise<StoredObject> {
    const bytes = parts.reduce((sum, part) => sum + part.bytes, 0)
    const key = newKey(this.#random, this.#epoch, kind)
    this.keysInProgress.add(key)
    try {
      await this.#bucket.put(key, { bytes, crc, chunks: () => this.reader.chunksOf(parts) })
      return { key, bytes, crc }
    } finally {
      this.keysInProgress.delete(key)
    }
  }
}

/** Uploads a value as a JSON document of an epoch, and returns its object key. */
export async function writeDocument(
  bucket: Bucket,
  random: Random,
  epoch: number,
  value: unknown,
): Promise<string> {
  const key = newKey(random, epoch, 'list')
  await bucket.put(key, bodyOf(encodeDocument(value)))
  return key
}

function newKey(random: Random, epoch: number, kind: ObjectKind): string {
  return objectKeyOf(epoch, kind, random.bytes(8).toString('hex'))
}
