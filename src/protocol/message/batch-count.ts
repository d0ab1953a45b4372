import { byteAt } from '../bytes/big-endian.ts'

/** Maximum messages in a stored batch (property INNER_NUM), limited by the format of queue entries. */
const INNER_NUM_MAX = 2 ** 27

const INNER_NUM_PREFIX = Buffer.from('INNER_NUM\u0001')
const SEPARATOR = 2
const DIGIT_0 = 48

/**
 * Reads the first property INNER_NUM: the number of queue offsets of a record with the flag INNER_BATCH.
 * @returns 0 if its value is invalid, undefined if there is none
 */
export function batchCountIn(properties: Buffer, from: number, end: number): number | undefined {
  for (let at = from; at + INNER_NUM_PREFIX.length <= end; at++) {
    let same = 0
    while (same < INNER_NUM_PREFIX.length && properties[at + same] === INNER_NUM_PREFIX[same]) same++
    if (same === INNER_NUM_PREFIX.length) return countAt(properties, at + same, end)
    while (at < end && properties[at] !== SEPARATOR) at++
  }
  return undefined
}

function countAt(properties: Buffer, from: number, end: number): number {
  let count = 0
  for (let at = from; at < end && properties[at] !== SEPARATOR; at++) {
    const digit = byteAt(properties, at) - DIGIT_0
    count = count * 10 + digit
    if (digit < 0 || digit > 9 || count > INNER_NUM_MAX) return 0
  }
  return count
}
