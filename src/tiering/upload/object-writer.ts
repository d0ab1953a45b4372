import { type Bucket, bodyOf } from '../../base/bucket.ts'
import type { Random } from '../../base/host.ts'
import { longCrc32 } from '../../protocol/bytes/long-crc32.ts'
import { encodeDocument } from '../format/document.ts'
import { writeSpare } from '../format/spares.ts'
import { type ObjectKind, objectKeyOf, type StoredObject } from '../format/tier-manifest.ts'

const CHUNK_BYTES = 1024 * 1024
/** Number of parallel uploads of one kind of object. */
export const PARALLEL_UPLOADS = 4

/** A byte range of a file whose content does not change. */
export interface FilePart {
  readonly bytes: number
  /** Like `File.read`, with `at` relative to the start of the part. */
  read(target: Buffer, at: number): Promise<number>
}

/** Uploads the objects of one owner. No key is used twice, so a request that arrives late replaces nothing. */
export class ObjectWriter {
  /** Keys of the objects whose upload is in progress. */
  readonly keysInProgress = new Set<string>()
  readonly #bucket: Bucket
  readonly #random: Random
  readonly #epoch: number

  constructor(bucket: Bucket, random: Random, epoch: number) {
    this.#bucket = bucket
    this.#random = random
    this.#epoch = epoch
  }

  /** Uploads a value as a JSON document, and returns its object key. */
  async writeDocument(value: unknown): Promise<string> {
    const key = this.#newKey('list')
    await this.#bucket.put(key, bodyOf(encodeDocument(value)))
    return key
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
    for await (const chunk of chunksOf(parts)) {
      check?.(chunk, bytes)
      crc = longCrc32(chunk, crc)
      bytes += chunk.length
    }
    return this.writePartsWithCrc(kind, parts, crc)
  }

  /** Uploads file parts as one object with a known checksum. The upload fails if the content does not match it. */
  async writePartsWithCrc(kind: ObjectKind, parts: readonly FilePart[], crc: number): Promise<StoredObject> {
    const bytes = parts.reduce((sum, part) => sum + part.bytes, 0)
    const key = this.#newKey(kind)
    this.keysInProgress.add(key)
    try {
      await this.#bucket.put(key, { bytes, crc, chunks: () => chunksOf(parts) })
      return { key, bytes, crc }
    } finally {
      this.keysInProgress.delete(key)
    }
  }

  #newKey(kind: ObjectKind): string {
    return objectKeyOf(this.#epoch, kind, this.#random.bytes(8).toString('hex'))
  }
}

/** Reads the parts in chunks, with zeros past the end of a file. A chunk is valid until the next one. */
export async function* chunksOf(parts: readonly FilePart[]): AsyncGenerator<Buffer> {
  for (const part of parts) {
    const buffer = Buffer.allocUnsafe(Math.min(part.bytes, CHUNK_BYTES))
    for (let at = 0; at < part.bytes; at += buffer.length) {
      const chunk = buffer.subarray(0, Math.min(buffer.length, part.bytes - at))
      yield chunk.fill(0, await part.read(chunk, at))
    }
  }
}
