// A bucket document is gzipped JSON, stored twice in a row, so that damage to one half loses nothing.
import { constants, gunzipSync, gzipSync } from 'node:zlib'

export function encodeDocument(value: unknown): Buffer {
  const half = gzipSync(JSON.stringify(value), { level: constants.Z_BEST_SPEED })
  return Buffer.concat([half, half])
}

/** @returns undefined if both halves are damaged */
export function decodeDocument<Value>(content: Buffer): Value | undefined {
  const middle = content.length >> 1
  return decodeHalf<Value>(content.subarray(0, middle)) ?? decodeHalf<Value>(content.subarray(middle))
}

function decodeHalf<Value>(half: Buffer): Value | undefined {
  try {
    return JSON.parse(gunzipSync(half).toString())
  } catch {
    // Return nothing: the caller reports the damage, together with the object's key.
    return undefined
  }
}
