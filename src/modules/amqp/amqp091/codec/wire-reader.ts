import { byteAt, int32At } from '../../../../protocol/bytes/big-endian.ts'
import { ByteReader } from '../../../../protocol/bytes/byte-reader.ts'
import type { DecodedTextCache } from '../../../../protocol/bytes/repeated-text.ts'
import { AmqpError } from './amqp-error.ts'

/** Reads the types of AMQP 0-9-1 §4.2.5 from a buffer range. Reading past the end throws AmqpError. */
export class WireReader extends ByteReader {
  protected truncated(): AmqpError {
    return undecodable('a field is longer than its frame or table')
  }

  octet(): number {
    return byteAt(this.buffer, this.skip(1))
  }

  short(): number {
    return this.uint16()
  }

  long(): number {
    return int32At(this.buffer, this.skip(4)) >>> 0
  }

  /** Reads a 64-bit integer, which loses precision above 2^53. */
  longlong(): number {
    const high = this.long()
    return high === 0 ? this.long() : high * 2 ** 32 + this.long()
  }

  shortstr(): string {
    return this.buffer.toString('utf8', this.skip(this.octet()), this.at)
  }

  /** Like `shortstr`, but reuses the string cached at index `slot` if the bytes are the same. */
  cachedShortstr(texts: DecodedTextCache, slot: number): string {
    return texts.at(slot, this.buffer, this.skip(this.octet()), this.at)
  }

  /** Reads a long string without copying it. */
  longstr(): Buffer {
    return this.slice(this.long())
  }

  /**
   * Reads the size of a table or an array, and limits the reader to its content.
   * @returns the former `end`, which the caller restores
   */
  enterNested(): number {
    const { end } = this
    const at = this.skip(this.long())
    this.end = this.at
    this.at = at
    return end
  }

  expectEnd(): void {
    if (this.at < this.end) throw undecodable(`${this.end - this.at} bytes follow the last field`)
  }
}

export function undecodable(problem: string): AmqpError {
  return new AmqpError('FRAME_ERROR', `cannot decode: ${problem}`)
}
