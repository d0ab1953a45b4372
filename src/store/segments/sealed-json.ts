// int32 magic, int32 length, JSON, int32 CRC-32 of all that, int32 length. It can be read from either end.
import { bulkCrc } from '../files/bulk-crc.ts'

/** `TSG1` */
const MAGIC = 0x54534731
const HEAD_BYTES = 8
const TAIL_BYTES = 8

export function sealJson(value: unknown): Buffer {
  const json = JSON.stringify(value)
  const length = Buffer.byteLength(json)
  const end = HEAD_BYTES + length
  const sealed = Buffer.allocUnsafe(end + TAIL_BYTES)
  sealed.writeInt32BE(MAGIC, 0)
  sealed.writeUInt32BE(length, 4)
  sealed.write(json, HEAD_BYTES)
  sealed.writeInt32BE(bulkCrc(sealed, 0, end), end)
  sealed.writeUInt32BE(length, end + 4)
  return sealed
}

/** Size of a sealed value. @param length begins with one of its two lengths */
export function sealedBytes(length: Buffer): number {
  return HEAD_BYTES + length.readUInt32BE(0) + TAIL_BYTES
}

/** Whether the bytes begin with an intact value. */
export function isSealed(sealed: Buffer): boolean {
  if (sealed.length < HEAD_BYTES || sealed.readInt32BE(0) !== MAGIC) return false
  const length = sealed.readUInt32BE(4)
  const end = HEAD_BYTES + length
  if (end + TAIL_BYTES > sealed.length || sealed.readUInt32BE(end + 4) !== length) return false
  return sealed.readInt32BE(end) === bulkCrc(sealed, 0, end)
}

/** @returns undefined if the value is damaged or missing */
export function unsealJson<Value>(sealed: Buffer | undefined): Value | undefined {
  if (!sealed || !isSealed(sealed)) return undefined
  return JSON.parse(sealed.toString('utf8', HEAD_BYTES, HEAD_BYTES + sealed.readUInt32BE(4)))
}
