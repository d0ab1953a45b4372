import { crc32 } from 'node:zlib'
import { BucketError, type ObjectBody } from '../../../bucket.ts'
import { nativeChecksums } from '../native-checksums.ts'

/** Maximum size of an upload chunk: small enough to show the progress of a slow upload. */
const CHUNK_BYTES_MAX = 1 << 20

const computeCrc32 = nativeChecksums()?.crc32 ?? crc32

/**
 * Yields a body's chunks, but withholds the last byte until length and CRC are verified. So even a server that ignores
 * checksums stores no wrong object.
 * @param url the object's URL, for errors
 */
export async function* checkedChunks(body: ObjectBody, url: string): AsyncGenerator<Buffer> {
  let [bytes, crc] = [0, 0]
  let last: Buffer | undefined
  for await (const chunk of body.chunks()) {
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES_MAX) {
      const part = chunk.subarray(at, at + CHUNK_BYTES_MAX)
      bytes += part.length
      if (bytes > body.bytes) throw new BucketError(`${url} is longer than ${body.bytes} bytes`)
      crc = computeCrc32(part, crc)
      if (bytes === body.bytes) last = Buffer.from(part.subarray(-1))
      yield last ? part.subarray(0, -1) : part
    }
  }
  if (bytes !== body.bytes || crc !== body.crc) throw new BucketError(`${url} does not match its checksum`)
  if (last) yield last
}
