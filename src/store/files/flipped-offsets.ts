import type { Range } from './range-set.ts'

/** The offsets in a range that differ from this one in exactly one bit. */
export function* flippedOffsets(offset: number, { end, from }: Range): Generator<number> {
  for (let bit = 1; bit <= Math.max(offset, end); bit *= 2) {
    const flipped = Math.floor(offset / bit) % 2 === 0 ? offset + bit : offset - bit
    if (flipped >= from && flipped < end) yield flipped
  }
}
