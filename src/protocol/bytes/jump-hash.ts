/** Multiplier of the generator in jump consistent hashing (Lamping and Veach, 2014). */
const MULTIPLIER = 2862933555777941757n

/** Chooses one of `count` buckets, in the variant of Guava's `Hashing.consistentHash`. */
export function jumpHash(key: number, count: number): number {
  let state = BigInt(key)
  for (let bucket = 0; ; ) {
    state = BigInt.asUintN(64, state * MULTIPLIER + 1n)
    const next = Math.trunc((bucket + 1) / (((Number(state >> 33n) + 1) | 0) / 2 ** 31))
    if (next < 0 || next >= count) return bucket
    bucket = next
  }
}
