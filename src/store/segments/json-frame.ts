// Frame: int32 magic, int32 length, JSON, int32 CRC-32 of all that, int32 length. Readable from either end.
import { bulkCrc } from '../files/bulk-crc.ts'

/** The magic number of the frame: `TSG1` in ASCII. */
const MAGIC = 0x54534731
const HEAD_BYTES = 8
const TAIL_BYTES = 8

export function encodeJsonFrame(value: unknown): Buffer {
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

/** Total size of a JSON frame, from a buffer that begins with the frame's leading or trailing length field. */
export function frameBytes(length: Buffer): number {
  return HEAD_BYTES + length.readUInt32BE(0) + TAIL_BYTES
}

/** Whether the bytes begin with an intact JSON frame. */
export function isIntactFrame(sealed: Buffer): boolean {
  if (sealed.length < HEAD_BYTES || sealed.readInt32BE(0) !== MAGIC) return false
  const length = sealed.readUInt32BE(4)
  const end = HEAD_BYTES + length
  if (end + TAIL_BYTES > sealed.length || sealed.readUInt32BE(end + 4) !== length) return false
  return sealed.readInt32BE(end) === bulkCrc(sealed, 0, end)
}

/** Verifies a frame and parses its JSON. Undefined if the frame is damaged or missing. */
export function decodeJsonFrame<Value>(sealed: Buffer | undefined): Value | undefined {
  if (!sealed || !isIntactFrame(sealed)) return undefined
  return JSON.parse(sealed.toString('utf8', HEAD_BYTES, HEAD_BYTES + sealed.readUInt32BE(4)))
}
