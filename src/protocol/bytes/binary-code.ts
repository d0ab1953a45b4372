/**
 * Request codes that are too large for the 16-bit code field of a binary header
 * (docs/protocol/remoting.md#binary-header).
 */
const WIDE_CODES = [
  200050, 200051, 200052, 200053, 200054, 200055, 200056, 200070, 200071, 200072, 200073, 200074, 200075,
  200076, 200077, 200078, 200079, 200151,
] as const

const wideByNarrow = new Map<number, number>(WIDE_CODES.map((code) => [code & 0xffff, code]))

/**
 * Restores a request code from the 16 bits in a binary header: Java clients send POP_MESSAGE 200050
 * as 3442. No other requests use these numbers, so they can be mapped to the large codes. The Java
 * broker responds with code 3, "not supported".
 */
export function requestCodeOfBinary(code: number): number {
  return wideByNarrow.get(code & 0xffff) ?? code
}
