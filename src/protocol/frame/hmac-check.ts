import { createHash, type Hash, hash } from 'node:crypto'
import { ByteView, copyBytes, viewOf } from '../bytes/byte-view.ts'
import { unescapeBetween, unescapeJson } from '../json/json-unescape.ts'

/** Size of a SHA-1 digest. */
export const DIGEST_BYTES = 20
const BLOCK_BYTES = 64

/** Input up to this size is gathered in one buffer. Longer input is hashed in place. */
export const GATHERED_BYTES_MAX = 32 * 1024

/**
 * Checks one HMAC-SHA1 (RFC 2104) after the other. An `Hmac` of Node.js costs several times as much as hashing 1 KiB,
 * so the input is gathered in one buffer and hashed with one call.
 *
 *     inner: key ^ 0x36.., input        outer: key ^ 0x5c.., SHA-1 of inner
 */
export class HmacCheck {
  readonly #innerBlock = new ByteView()
  readonly #outerBlock = Buffer.alloc(BLOCK_BYTES + DIGEST_BYTES)
  readonly #outerView = viewOf(this.#outerBlock)
  readonly #source = new ByteView()
  #end = 0
  /** The secret whose padded keys begin the two blocks. */
  #secret: string | undefined
  /** Streaming hash for input that overflows `#innerBlock`. It has consumed all input before that buffer's content. */
  #streamingHash: Hash | undefined

  constructor() {
    this.#innerBlock.of(Buffer.alloc(GATHERED_BYTES_MAX))
  }

  begin(secret: string): void {
    if (secret !== this.#secret) this.#putKey(secret)
    this.#end = BLOCK_BYTES
    this.#streamingHash = undefined
  }

  #putKey(secret: string): void {
    const { buffer, view } = this.#innerBlock
    this.#secret = secret
    for (let at = 0; at < BLOCK_BYTES; at += 4) view.setInt32(at, 0)
    if (buffer.write(secret) > BLOCK_BYTES) {
      buffer.fill(0, 0, BLOCK_BYTES)
      putDigest(buffer, 0, hash('sha1', secret, 'binary'))
    }
    for (let at = 0; at < BLOCK_BYTES; at += 4) {
      const word = view.getInt32(at, true)
      view.setInt32(at, word ^ 0x36363636, true)
      this.#outerView.setInt32(at, word ^ 0x5c5c5c5c, true)
    }
  }

  add(source: Buffer, at: number, end: number): void {
    if (this.#hasRoom(end - at)) {
      this.#source.of(source)
      this.#end = copyBytes(this.#innerBlock, this.#end, this.#source, at, end)
      return
    }
    this.#streamingHash ??= createHash('sha1')
    this.#streamingHash.update(this.#bufferedInput()).update(source.subarray(at, end))
    this.#end = 0
    this.#secret = undefined
  }

  /**
   * Adds the content of a JSON string.
   * @throws MqError badHeader if an escape is invalid
   */
  addUnescaped(source: Buffer, at: number, end: number): void {
    if (this.#hasRoom(end - at)) {
      this.#source.of(source)
      this.#end = unescapeBetween(this.#source, at, end, this.#innerBlock, this.#end)
      return
    }
    const plain = Buffer.allocUnsafe(end - at)
    this.add(plain, 0, unescapeJson(source, at, end, plain, 0))
  }

  /** Ends the input, and compares its HMAC with these 20 bytes in constant time. */
  matches(given: Buffer): boolean {
    const rest = this.#bufferedInput()
    // Get the digest as a string, because a Buffer would allocate memory outside the heap.
    const inner = this.#streamingHash
      ? this.#streamingHash.update(rest).digest('binary')
      : hash('sha1', rest, 'binary')
    putDigest(this.#outerBlock, BLOCK_BYTES, inner)
    const digest = hash('sha1', this.#outerBlock, 'binary')
    let difference = 0
    for (let i = 0; i < DIGEST_BYTES; i++) difference |= digest.charCodeAt(i) ^ (given[i] as number)
    return difference === 0
  }

  #hasRoom(bytes: number): boolean {
    return this.#end + bytes <= GATHERED_BYTES_MAX
  }

  #bufferedInput(): Uint8Array {
    const { buffer, byteOffset } = this.#innerBlock.buffer
    return new Uint8Array(buffer, byteOffset, this.#end)
  }
}

function putDigest(target: Buffer, at: number, digest: string): void {
  for (let i = 0; i < DIGEST_BYTES; i++) target[at + i] = digest.charCodeAt(i)
}
