import type { Random } from '../../host.ts'

/**
 * Returns an integer from 0 to `count` - 1. `count` must be at most 2^32. The distribution is
 * slightly uneven unless `count` is a power of two.
 */
export function randomBelow(random: Random, count: number): number {
  return Math.floor(randomFraction(random) * count)
}

/** Returns a number from 0 to less than 1. */
export function randomFraction(random: Random): number {
  return random.u32() / 0x1_0000_0000
}
