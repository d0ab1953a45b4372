import { utcText } from '../base/host/utc-text.ts'

// Values in the Distinguished Encoding Rules of ASN.1 (ITU-T X.690), as far as a certificate needs them.

/** The DER tags. A value's first byte is its tag. */
export const Tag = {
  BOOLEAN: 0x01,
  INTEGER: 0x02,
  BIT_STRING: 0x03,
  OCTET_STRING: 0x04,
  OBJECT_ID: 0x06,
  UTF8_STRING: 0x0c,
  UTC_TIME: 0x17,
  GENERALIZED_TIME: 0x18,
  SEQUENCE: 0x30,
  SET: 0x31,
} as const

/** Encodes a DER value: tag, length and content. The content must be shorter than 64 KiB. */
export function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const head = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...head]), content])
}

/** A decoded DER value. Both buffers are views of the input. */
export interface DerValue {
  readonly tag: number
  readonly whole: Buffer
  readonly content: Buffer
}

/**
 * Decodes a sequence of consecutive DER values.
 * @throws RangeError if one is truncated
 */
export function decodeDerValues(bytes: Buffer = Buffer.alloc(0)): DerValue[] {
  const values: DerValue[] = []
  for (let at = 0; at < bytes.length; ) {
    const first = bytes.readUInt8(at + 1)
    const start = at + 2 + (first < 0x80 ? 0 : first - 0x80)
    const end = start + (first < 0x80 ? first : bytes.readUIntBE(at + 2, first - 0x80))
    if (end > bytes.length) throw new RangeError('a value is cut off')
    values.push({
      tag: bytes.readUInt8(at),
      whole: bytes.subarray(at, end),
      content: bytes.subarray(start, end),
    })
    at = end
  }
  return values
}

/** Decodes a DER time to milliseconds since 1970. Undefined if the value is not a time. */
export function epochMsOf({ content, tag }: DerValue): number | undefined {
  if (tag !== Tag.UTC_TIME && tag !== Tag.GENERALIZED_TIME) return undefined
  const text = content.toString('latin1')
  const century = tag === Tag.GENERALIZED_TIME ? '' : text < '50' ? '20' : '19'
  return Date.parse(`${century}${text}`.replace(/^(.{4})(..)(..)(..)(..)/, '$1-$2-$3T$4:$5:'))
}

export function sequence(...parts: readonly Buffer[]): Buffer {
  return der(Tag.SEQUENCE, ...parts)
}

/** Encodes an object identifier, given as text such as `2.5.4.3`. */
export function objectId(text: string): Buffer {
  const [first = 0, second = 0, ...others] = text.split('.').map(Number)
  const bytes = [first * 40 + second, ...others].flatMap((number) => {
    const digits = [number & 0x7f]
    for (let rest = number >> 7; rest > 0; rest >>= 7) digits.unshift(0x80 | (rest & 0x7f))
    return digits
  })
  return der(Tag.OBJECT_ID, Buffer.from(bytes))
}

/** Encodes a time. Years before 2050 have two digits (RFC 5280, 4.1.2.5). */
export function time(epochMs: number): Buffer {
  const text = utcText(epochMs).replace(/[-:T]|\.\d+/g, '')
  return text < '2050'
    ? der(Tag.UTC_TIME, Buffer.from(text.slice(2)))
    : der(Tag.GENERALIZED_TIME, Buffer.from(text))
}
