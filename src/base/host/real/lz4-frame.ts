const MAGIC = 0x184d2204
/** The magic numbers of frames without content differ in their last four bits. */
const SKIPPABLE_MAGIC = 0x184d2a5
const [HAS_DICTIONARY, HAS_CHECKSUM, HAS_SIZE, HAS_BLOCK_CHECKSUMS] = [0x01, 0x04, 0x08, 0x10]
const MATCH_BYTES_MIN = 4

interface Lz4Frame {
  readonly bytes: Buffer
  /** The sum of the lengths in its blocks. The size in the header is optional and may be false: it counts if it is larger. */
  readonly contentBytes: number
}

/**
 * Returns the frames that have content. The package decodes only the first frame, without an error.
 * @throws RangeError if the bytes are not complete frames
 */
export function* lz4Frames(bytes: Buffer): Generator<Lz4Frame> {
  for (const reader = new FrameReader(bytes); !reader.isAtEnd; ) {
    const { at } = reader
    const contentBytes = reader.frame()
    if (contentBytes > 0) yield { bytes: bytes.subarray(at, reader.at), contentBytes }
  }
}

class FrameReader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get at(): number {
    return this.#at
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length
  }

  frame(): number {
    const magic = this.#number(4)
    if (magic >>> 4 === SKIPPABLE_MAGIC) {
      this.#skip(this.#number(4))
      return 0
    }
    if (magic !== MAGIC) throw new RangeError('the data is not an LZ4 frame')
    const flags = this.#number(2)
    const stated = flags & HAS_SIZE ? this.#number(4) + this.#number(4) * 2 ** 32 : 0
    this.#skip(flags & HAS_DICTIONARY ? 5 : 1)
    const total = this.#blocks(flags & HAS_BLOCK_CHECKSUMS ? 4 : 0)
    if (flags & HAS_CHECKSUM) this.#skip(4)
    return Math.max(stated, total)
  }

  #blocks(checksumBytes: number): number {
    let total = 0
    for (let header = this.#number(4); header !== 0; header = this.#number(4)) {
      const length = header & 0x7fff_ffff
      const end = this.#at + length
      // the highest bit marks a block that is not compressed
      total += header === length ? this.#sequences(end) : length
      this.#at = end + checksumBytes
    }
    return total
  }

  /** A sequence has a token, literal bytes, and a match, except for the last one of a block. */
  #sequences(end: number): number {
    let total = 0
    while (this.#at < end) {
      const token = this.#number(1)
      const literals = this.#length(token >> 4)
      total += literals
      this.#skip(literals)
      if (this.#at >= end) break
      this.#skip(2)
      total += MATCH_BYTES_MIN + this.#length(token & 15)
    }
    if (this.#at > end) throw new RangeError('a sequence exceeds its LZ4 block')
    return total
  }

  /** 15 in the token is followed by more bytes, up to the first one below 255. */
  #length(inToken: number): number {
    let length = inToken
    for (let hasMore = inToken === 15; hasMore; ) {
      const more = this.#number(1)
      length += more
      hasMore = more === 255
    }
    return length
  }

  #number(byteCount: number): number {
    this.#skip(byteCount)
    return this.#bytes.readUIntLE(this.#at - byteCount, byteCount)
  }

  #skip(byteCount: number): void {
    this.#at += byteCount
    if (this.#at > this.#bytes.length) throw new RangeError('unexpected end of the compressed data')
  }
}
