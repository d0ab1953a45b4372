/**
 * Bits that represent a consumer in the bitmaps that RocketMQ stores with its ConsumeQueue
 * (BloomFilterData). TernMQ does not use them. They are written because RocketMQ requires them in
 * consumerFilter.json.
 */
export interface BloomFilterData {
  readonly bitNum: number
  readonly bitPos: readonly number[]
}

/**
 * RocketMQ's Bloom filter size for its defaults: 20 % errors (maxErrorRateOfBloomFilter) and 32 consumers
 * (expectConsumerNumUseFilter).
 */
const BIT_NUM = 112
const HASH_NUM = 3

const C1 = 0x87c37b91114253d5n
const C2 = 0x4cf5ad432745937fn
const BLOCK_BYTES = 16

/** Returns the Bloom filter bits for a group and topic (RocketMQ's BloomFilter.generate with default settings). */
export function bloomFilterData(group: string, topic: string): BloomFilterData {
  const hash = murmur3(Buffer.from(`${group}#${topic}`))
  const low = Number(BigInt.asIntN(32, hash))
  const high = Number(BigInt.asIntN(32, hash >> 32n))
  const bitPos: number[] = []
  for (let i = 1; i <= HASH_NUM; i++) {
    const combined = (low + Math.imul(i, high)) | 0
    bitPos.push((combined < 0 ? ~combined : combined) % BIT_NUM)
  }
  return { bitNum: BIT_NUM, bitPos }
}

/**
 * Returns the first 64 bits of MurmurHash3 x64 128 with seed 0, as Guava's
 * `murmur3_128().hashBytes(...).asLong()` does.
 */
export function murmur3(bytes: Buffer): bigint {
  let [h1, h2] = [0n, 0n]
  const tailAt = bytes.length - (bytes.length % BLOCK_BYTES)
  for (let at = 0; at < tailAt; at += BLOCK_BYTES) {
    h1 ^= murmurMix(bytes.readBigUInt64LE(at), C1, 31n, C2)
    h1 = u64((rotateLeft(h1, 27n) + h2) * 5n + 0x52dce729n)
    h2 ^= murmurMix(bytes.readBigUInt64LE(at + 8), C2, 33n, C1)
    h2 = u64((rotateLeft(h2, 31n) + h1) * 5n + 0x38495ab5n)
  }
  const tail = Buffer.alloc(BLOCK_BYTES)
  bytes.copy(tail, 0, tailAt)
  h1 ^= murmurMix(tail.readBigUInt64LE(0), C1, 31n, C2)
  h2 ^= murmurMix(tail.readBigUInt64LE(8), C2, 33n, C1)
  const length = BigInt(bytes.length)
  h1 = u64((h1 ^ length) + (h2 ^ length))
  h2 = u64(h1 + (h2 ^ length))
  return u64(murmurFinalize(h1) + murmurFinalize(h2))
}

function murmurMix(value: bigint, first: bigint, bits: bigint, second: bigint): bigint {
  return u64(rotateLeft(u64(value * first), bits) * second)
}

function murmurFinalize(value: bigint): bigint {
  let hash = u64((value ^ (value >> 33n)) * 0xff51afd7ed558ccdn)
  hash = u64((hash ^ (hash >> 33n)) * 0xc4ceb9fe1a85ec53n)
  return hash ^ (hash >> 33n)
}

function rotateLeft(value: bigint, bits: bigint): bigint {
  return u64(value << bits) | (value >> (64n - bits))
}

function u64(value: bigint): bigint {
  return BigInt.asUintN(64, value)
}
