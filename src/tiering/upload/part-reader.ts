import type { Clock } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { CHECKSUM_BLOCK_BYTES } from '../../store/files/read-check.ts'

const READ_BYTES = 1024 * 1024
/** Size of a chunk while the event loop has little else to do. Its checksum and its socket write take about 0.1 ms. */
const CHUNK_BYTES_MIN = 128 * 1024
const SPARE_BUFFERS_MAX = 4

/** A byte range of a file whose content does not change. */
export interface FilePart {
  readonly bytes: number
  /** Where the part begins in its file. Default: 0. */
  readonly fileAt?: number
  /** Like `File.read`, with `at` relative to the start of the part. */
  read(target: Buffer, at: number): Promise<number>
}

/** Reads file parts in chunks, and pauses between them so that their checks and uploads hardly delay requests. */
export class PartReader {
  readonly #clock: Clock
  /** New buffers for each part would cause full garbage collections. */
  readonly #spareBuffers: Buffer[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Yields the content, with zeros past the end of a file. A chunk is valid until the next one. Each pass calls `read`
   * with the same ranges.
   */
  async *chunksOf(parts: readonly FilePart[]): AsyncGenerator<Buffer> {
    const slices = new WorkSlices(this.#clock, undefined, true)
    for (const part of parts) {
      for await (const content of this.#readsOf(part)) {
        for (let at = 0; at < content.length; ) {
          // After a read, the responses of this turn go first. The pause also keeps `bulkFactor` up to date.
          if (at === 0 || slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
          const chunk = content.subarray(at, at + CHUNK_BYTES_MIN * slices.bulkFactor)
          at += chunk.length
          yield chunk
        }
      }
    }
  }

  async *#readsOf(part: FilePart): AsyncGenerator<Buffer> {
    const buffer = this.#spareBuffers.pop() ?? Buffer.allocUnsafe(Math.min(part.bytes, READ_BYTES))
    // The first read ends at a block of the log. Whole blocks are verified with one CRC call, and no further read.
    const headBytes = -(part.fileAt ?? 0) & (CHECKSUM_BLOCK_BYTES - 1)
    for (let at = 0; at < part.bytes; ) {
      const content = buffer.subarray(0, Math.min(at < headBytes ? headBytes : READ_BYTES, part.bytes - at))
      yield content.fill(0, await part.read(content, at))
      at += content.length
    }
    // A pass that ends early does not get here, as a socket may still have its last chunk.
    if (buffer.length === READ_BYTES && this.#spareBuffers.length < SPARE_BUFFERS_MAX)
      this.#spareBuffers.push(buffer)
  }
}
