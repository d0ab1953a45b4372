import { LZ4_BLOCK_BYTES_MAX, lz4BlockContent } from './lz4-block.ts'

const MAGIC = 0x184d2204
/** Magic number of skippable frames, without its last four bits, which vary. */
const SKIPPABLE_MAGIC = 0x184d2a5
const [HAS_DICTIONARY, HAS_CHECKSUM, HAS_SIZE, HAS_BLOCK_CHECKSUMS] = [0x01, 0x04, 0x08, 0x10]
const HAS_INDEPENDENT_BLOCKS = 0x20
const MATCH_BYTES_MIN = 4
/** An LZ4 block must end with this many literals. lz4-napi does not check that, but lz4-java does. */
const LAST_LITERAL_BYTES = 5

/** The frame header of Java's Kafka client and librdkafka: independent 64 KiB blocks without checksums. */
const PLAIN_HEADER = Buffer.from('04224d18604082', 'hex')

interface Lz4Frame {
  readonly bytes: Buffer
  /** Decompressed size: the sum over all blocks, or the header's optional and untrusted size if that is larger. */
  readonly contentBytes: number
}

/**
 * Yields the LZ4 frames that have content. Needed because lz4-napi silently decodes only the first frame.
 * @throws RangeError if the bytes are not complete frames
 */
export function* lz4Frames(bytes: Buffer): Generator<Lz4Frame> {
  for (const reader = new FrameReader(bytes); !reader.isAtEnd; ) {
    const { at } = reader
    const contentBytes = reader.frame()
    if (contentBytes > 0) yield { bytes: bytes.subarray(at, reader.at), contentBytes }
  }
}

/**
 * Decodes one frame with the usual header. Its blocks have a size limit, so their sequences need not be measured first.
 * @returns the size of the content; undefined for all other data, and if it may not fit
 */
export function decodePlainLz4(bytes: Buffer, target: Buffer): number | undefined {
  let at = PLAIN_HEADER.length
  if (bytes.length < at + 4 || PLAIN_HEADER.compare(bytes, 0, at) !== 0) return undefined
  let size = 0
  let blocksLeft = target.length / LZ4_BLOCK_BYTES_MAX
  for (let header = bytes.readInt32LE(at); header !== 0; header = bytes.readInt32LE(at)) {
    const length = header & 0x7fff_ffff
    const block = bytes.subarray(at + 4, at + 4 + length)
    at += 4 + length
    if (length > LZ4_BLOCK_BYTES_MAX || at + 4 > bytes.length || --blocksLeft < 0) return undefined
    const content = header < 0 ? block : lz4BlockContent(block)
    if (!content?.length) return undefined
    target.set(content, size)
    size += content.length
  }
  return at + 4 === bytes.length ? size : undefined
}

/** Whether Java's consumers can read valid LZ4 data. It must be one frame with independent blocks. */
export function isPortableLz4(bytes: Buffer, content: Buffer): boolean {
  const flags = bytes[4] ?? 0
  if ((flags & HAS_INDEPENDENT_BLOCKS) === 0 || bytes.readUInt32LE(0) !== MAGIC) return false
  let at = PLAIN_HEADER.length + (flags & HAS_SIZE ? 8 : 0)
  let blockBytes = 0
  while (at + 4 <= bytes.length && bytes.readUInt32LE(at) !== 0) {
    blockBytes = bytes.readUInt32LE(at) & 0x7fff_ffff
    at += (flags & HAS_BLOCK_CHECKSUMS ? 8 : 4) + blockBytes
  }
  if (at + (flags & HAS_CHECKSUM ? 8 : 4) !== bytes.length) return false
  const end = at - (flags & HAS_BLOCK_CHECKSUMS ? 4 : 0)
  // Check that the block ends with literals. In a short block, skip the first byte, which is the LZ4 token.
  for (let back = Math.min(LAST_LITERAL_BYTES, blockBytes - 1); back > 0; back--)
    if (bytes[end - back] !== content[content.length - back]) return false
  return true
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
      total += header === length ? this.#measureBlock(end) : length
      this.#at = end + checksumBytes
    }
    return total
  }

  /** Returns the decompressed size of a block. Each sequence has a token, literals and, except the last, a match. */
  #measureBlock(end: number): number {
    let total = 0
    while (this.#at < end) {
      const token = this.#byte()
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

  /** Reads an LZ4 length: the value 15 in a token is followed by more bytes, up to the first one below 255. */
  #length(inToken: number): number {
    let length = inToken
    for (let hasMore = inToken === 15; hasMore; ) {
      const more = this.#byte()
      length += more
      hasMore = more === 255
    }
    return length
  }

  #byte(): number {
    this.#skip(1)
    return this.#bytes[this.#at - 1] as number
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
