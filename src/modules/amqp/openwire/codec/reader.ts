// OpenWire's loose encoding. Numbers are big-endian, and nullable values begin with a flag.
//     frame    size (4), type (1), fields          string   flag, size (2), modified UTF-8
//     object   flag, type (1), fields              bytes    flag, size (4), bytes
import { MqError } from '../../../../base/errors.ts'
import { byteAt, int32At, int64At } from '../../../../protocol/bytes/big-endian.ts'
import { ByteReader } from '../../../../protocol/bytes/byte-reader.ts'
import { fromModified } from './modified-utf8.ts'

export const VERSION_MAX = 12

export function malformed(what: string): MqError {
  return new MqError('badFrame', `invalid OpenWire frame: ${what}`)
}

/** Reads OpenWire values from a buffer range. Reading past the end throws MqError badFrame. */
export class Reader extends ByteReader {
  version: number = VERSION_MAX

  protected truncated(): MqError {
    return malformed('a field exceeds its frame')
  }

  byte(): number {
    return (byteAt(this.buffer, this.skip(1)) << 24) >> 24
  }

  flag(): boolean {
    return this.byte() !== 0
  }

  int(): number {
    return int32At(this.buffer, this.skip(4))
  }

  long(): number {
    return int64At(this.buffer, this.skip(8))
  }

  bigint(): bigint {
    return this.buffer.readBigInt64BE(this.skip(8))
  }

  text(bytes: number): string {
    const at = this.skip(bytes)
    const text = this.buffer.toString('utf8', at, this.at)
    return text.includes('\ufffd') ? fromModified(this.buffer.subarray(at, this.at)).toString() : text
  }

  string(): string | undefined {
    return this.flag() ? this.text(this.uint16()) : undefined
  }

  skipString(): void {
    if (this.flag()) this.skip(this.uint16())
  }

  /** Reads the start of an object. @returns its type, or 0 for null */
  type(): number {
    if (!this.flag()) return 0
    const type = this.byte()
    if (type <= 0) throw malformed(`an object has the type ${type}`)
    return type
  }

  /** Reads the start of an object that must have this type. @returns false for null */
  has(type: number): boolean {
    const found = this.type()
    if (found !== 0 && found !== type) throw malformed(`expected an object of type ${type}, got ${found}`)
    return found !== 0
  }

  require(type: number): void {
    if (!this.has(type)) throw malformed(`an object of type ${type} is missing`)
  }
}
