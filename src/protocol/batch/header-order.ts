// Property that restores the order of Kafka headers, which RocketMQ's clients lose when they resend a message. It has
// two characters for each header stored as a property: 12 bits of the hash of its name.

export const HEADER_ORDER = 'TERN_ORDER'

const DIGIT_0 = 48

/** Writes the two characters that stand for a header's name hash. @returns their end */
export function putOrderMark(target: Buffer, at: number, nameHash: number): number {
  target[at] = DIGIT_0 + (nameHash & 63)
  target[at + 1] = DIGIT_0 + ((nameHash >> 6) & 63)
  return at + 2
}

export function isOrderMark(source: Buffer, at: number, nameHash: number): boolean {
  return source[at] === DIGIT_0 + (nameHash & 63) && source[at + 1] === DIGIT_0 + ((nameHash >> 6) & 63)
}
