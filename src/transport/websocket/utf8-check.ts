/** Lowest valid UTF-8 continuation byte after each byte. With `MAX_AFTER`, rejects overlong and invalid forms. */
const MIN_AFTER = new Uint8Array(256).fill(0x80)
const MAX_AFTER = new Uint8Array(256).fill(0xbf)
MIN_AFTER[0xe0] = 0xa0
MAX_AFTER[0xed] = 0x9f
MIN_AFTER[0xf0] = 0x90
MAX_AFTER[0xf4] = 0x8f

/** Validates UTF-8 that arrives in chunks (RFC 3629 §4). `TextDecoder` would create a string for each chunk. */
export class Utf8Check {
  /** The number of bytes that the current character still needs. */
  #leftBytes = 0
  #previousByte = 0

  get isInCharacter(): boolean {
    return this.#leftBytes > 0
  }

  /** Returns the position of the first invalid byte, or `end`. */
  validEnd(bytes: Buffer, from: number, end: number): number {
    for (let at = from; at < end; at++) {
      const byte = bytes[at] as number
      if ((byte >= 0x80 || this.#leftBytes > 0) && !this.#acceptByte(byte)) return at
    }
    return end
  }

  #acceptByte(byte: number): boolean {
    const last = this.#previousByte
    this.#previousByte = byte
    if (this.#leftBytes-- > 0)
      return byte >= (MIN_AFTER[last] as number) && byte <= (MAX_AFTER[last] as number)
    // The number of leading one bits in a first byte is the length of its character.
    this.#leftBytes = Math.clz32(~byte << 24) - 1
    return byte >= 0xc2 && byte <= 0xf4
  }
}
