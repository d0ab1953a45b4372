// RocketMQ's clients keep properties in a hash table, so a message that they send on has them in another order.
// This property restores it. It has two characters for each header that is a property: 12 bits of the hash of its name.

export const HEADER_ORDER = 'TERN_ORDER'

const DIGIT_0 = 48

/** @returns the end of the written characters */
export function putOrderMark(target: Buffer, at: number, nameHash: number): number {
  target[at] = DIGIT_0 + (nameHash & 63)
  target[at + 1] = DIGIT_0 + ((nameHash >> 6) & 63)
  return at + 2
}

export function isOrderMark(source: Buffer, at: number, nameHash: number): boolean {
  return source[at] === DIGIT_0 + (nameHash & 63) && source[at + 1] === DIGIT_0 + ((nameHash >> 6) & 63)
}
