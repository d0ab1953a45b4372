// Base64 without padding, from buffer to buffer. Node.js converts only to and from strings.

const DIGITS = Buffer.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/')

const DIGIT_VALUES = new Int8Array(256).fill(-1)
for (const [value, digit] of DIGITS.entries()) DIGIT_VALUES[digit] = value

/** Number of base64 digits for this many bytes. */
export function base64Length(bytes: number): number {
  return Math.ceil((4 * bytes) / 3)
}

/** @returns the end of the digits in `target` */
export function putBase64(target: Buffer, at: number, source: Buffer, from: number, end: number): number {
  let to = at
  let bits = 0
  let count = 0
  for (let index = from; index < end; index++) {
    bits = (bits << 8) | (source[index] as number)
    for (count += 8; count >= 6; count -= 6) target[to++] = DIGITS[(bits >>> (count - 6)) & 63] as number
  }
  if (count > 0) target[to++] = DIGITS[(bits << (6 - count)) & 63] as number
  return to
}

/** Decodes to the start of `target`. @returns the number of bytes; -1 if a character is no digit */
export function readBase64(target: Buffer, source: Buffer, from: number, end: number): number {
  let to = 0
  let bits = 0
  let count = 0
  for (let index = from; index < end; index++) {
    const value = DIGIT_VALUES[source[index] as number] as number
    if (value < 0) return -1
    bits = (bits << 6) | value
    count += 6
    if (count < 8) continue
    count -= 8
    target[to++] = bits >>> count
  }
  return to
}
