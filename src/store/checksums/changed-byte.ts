const POLYNOMIAL = 0xedb88320

/** A change of one byte. */
export interface ChangedByte {
  readonly at: number
  readonly isOneBit: boolean
}

/**
 * Finds the changes of a single byte that explain a wrong CRC-32. The difference of two CRCs depends only on the
 * changed bits and on their distance from the end, so the computation can be run backwards. In 4 KiB, other damage
 * looks like one byte in 1 of 4,000 cases, and like one bit in 1 of 130,000.
 * @param difference the expected CRC xor the one found
 */
export function changedBytes(difference: number, length: number): ChangedByte[] {
  const found: ChangedByte[] = []
  let rest = difference | 0
  for (let at = length - 1; at >= 0; at--) {
    for (let bit = 0; bit < 8; bit++) rest = rest < 0 ? ((rest ^ POLYNOMIAL) << 1) | 1 : rest << 1
    if (rest > 0 && rest <= 0xff) found.push({ at, isOneBit: (rest & (rest - 1)) === 0 })
  }
  return found
}
