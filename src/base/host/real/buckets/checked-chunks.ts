import { crc32 } from 'node:zlib'
import { type Body, BucketError } from '../../../bucket.ts'
import { nativeChecksums } from '../native-checksums.ts'

/** Small enough to show the progress of a slow upload. */
const CHUNK_BYTES_MAX = 1 << 20

const sum = nativeChecksums()?.crc32 ?? crc32

/**
 * The chunks of a body. The last byte follows the check of length and CRC, so even a server that ignores checksums
 * stores no wrong object.
 * @param url of the object
 */
export async function* checkedChunks(body: Body, url: string): AsyncGenerator<Buffer> {
  let [bytes, crc] = [0, 0]
  let last: Buffer | undefined
  for await (const chunk of body.chunks()) {
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES_MAX) {
      const part = chunk.subarray(at, at + CHUNK_BYTES_MAX)
      bytes += part.length
      if (bytes > body.bytes) throw new BucketError(`${url} is longer than ${body.bytes} bytes`)
      crc = sum(part, crc)
      if (bytes === body.bytes) last = Buffer.from(part.subarray(-1))
      yield last ? part.subarray(0, -1) : part
    }
  }
  if (bytes !== body.bytes || crc !== body.crc) throw new BucketError(`${url} does not match its checksum`)
  if (last) yield last
}
