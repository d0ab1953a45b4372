const SEED = 0x9747b28c
const MULTIPLIER = 0x5bd1e995

/** MurmurHash2 with the seed of Kafka's producers, as a signed 32-bit integer. */
export function murmur2(bytes: Buffer): number {
  const restBytes = bytes.length % 4
  const end = bytes.length - restBytes
  let hash = SEED ^ bytes.length
  for (let at = 0; at < end; at += 4) {
    const word = Math.imul(bytes.readInt32LE(at), MULTIPLIER)
    hash = Math.imul(hash, MULTIPLIER) ^ Math.imul(word ^ (word >>> 24), MULTIPLIER)
  }
  if (restBytes > 0) hash = Math.imul(hash ^ bytes.readUIntLE(end, restBytes), MULTIPLIER)
  hash = Math.imul(hash ^ (hash >>> 13), MULTIPLIER)
  return hash ^ (hash >>> 15)
}
