import { MqError } from '../../base/errors.ts'
import { putInt16, putInt32 } from '../bytes/big-endian.ts'
import { ByteView } from '../bytes/byte-view.ts'
import { PROPERTIES_BYTES_MAX } from './record-draft.ts'

/** Size of an entry without body and properties. */
export const BATCH_ENTRY_BYTES_MIN = 22

/** One message in the body of SEND_BATCH_MESSAGE. */
export interface BatchEntry {
  readonly flag: number
  readonly body: Buffer
  /** Properties of this message. When it is stored, those of the request header are appended. */
  readonly propertiesBytes: Buffer
}

/**
 * Iterates over the body of SEND_BATCH_MESSAGE without creating an object per message. Big-endian,
 * entries without gaps:
 *
 *     total:int32  magic:int32  crc:int32  flag:int32
 *     bodyLength:int32  body  propertiesLength:int16  properties
 *
 * Clients send 0 as magic and CRC, and both are ignored. After `next()` has returned true, the
 * fields contain the positions in the entry.
 */
export class BatchCursor {
  flag = 0
  bodyAt = 0
  bodyEnd = 0
  propertiesAt = 0
  propertiesEnd = 0
  readonly #view = new ByteView()
  #begin = 0
  #at = 0
  #end = 0

  /** Starts with the entry at `at`. The last entry must end exactly at `end`. */
  begin(source: Buffer, at = 0, end: number = source.length): void {
    this.#view.of(source)
    this.#begin = at
    this.#at = at
    this.#end = end
  }

  /**
   * Moves to the next entry.
   * @returns false after the last entry
   * @throws MqError messageIllegal if the lengths are inconsistent; the whole batch must then be
   *   rejected
   */
  next(): boolean {
    const { view } = this.#view
    const at = this.#at
    const bytesLeft = this.#end - at
    if (bytesLeft === 0) return false
    const totalBytes = bytesLeft >= BATCH_ENTRY_BYTES_MIN ? view.getInt32(at) : 0
    if (totalBytes < BATCH_ENTRY_BYTES_MIN || totalBytes > bytesLeft) {
      throw new MqError(
        'messageIllegal',
        `invalid batch entry at byte ${at - this.#begin}: ${totalBytes} bytes, of ${bytesLeft} remaining`,
      )
    }
    const bodyBytes = view.getInt32(at + 16)
    if (bodyBytes < 0 || bodyBytes > totalBytes - BATCH_ENTRY_BYTES_MIN) {
      throw new MqError(
        'messageIllegal',
        `invalid batch entry at byte ${at - this.#begin}: body length ${bodyBytes}`,
      )
    }
    this.flag = view.getInt32(at + 12)
    this.bodyAt = at + 20
    this.bodyEnd = this.bodyAt + bodyBytes
    this.propertiesAt = this.bodyEnd + 2
    this.propertiesEnd = at + totalBytes
    const propertiesBytes = view.getUint16(this.bodyEnd)
    if (
      propertiesBytes > PROPERTIES_BYTES_MAX ||
      this.propertiesAt + propertiesBytes !== this.propertiesEnd
    ) {
      throw new MqError(
        'messageIllegal',
        `invalid batch entry at byte ${at - this.#begin}: properties length ${propertiesBytes}`,
      )
    }
    this.#at = this.propertiesEnd
    return true
  }
}

/**
 * Returns the entries of a batch as views of its body.
 * @throws MqError messageIllegal like `BatchCursor.next`
 */
export function decodeBatch(source: Buffer): BatchEntry[] {
  const walk = new BatchCursor()
  walk.begin(source)
  const entries: BatchEntry[] = []
  while (walk.next()) {
    const body = source.subarray(walk.bodyAt, walk.bodyEnd)
    const propertiesBytes = source.subarray(walk.propertiesAt, walk.propertiesEnd)
    entries.push({ flag: walk.flag, body, propertiesBytes })
  }
  return entries
}

/**
 * Encodes the body of a batch.
 * @throws MqError messageIllegal if the properties of a message are too long
 */
export function encodeBatch(entries: readonly BatchEntry[]): Buffer {
  return Buffer.concat(entries.map(encodeEntry))
}

function encodeEntry({ flag, body, propertiesBytes }: BatchEntry): Buffer {
  if (propertiesBytes.length > PROPERTIES_BYTES_MAX) {
    throw new MqError(
      'messageIllegal',
      `the properties have ${propertiesBytes.length} bytes, the maximum is ${PROPERTIES_BYTES_MAX}`,
    )
  }
  const bytes = Buffer.alloc(BATCH_ENTRY_BYTES_MIN + body.length + propertiesBytes.length)
  putInt32(bytes, 0, bytes.length)
  putInt32(bytes, 12, flag)
  putInt32(bytes, 16, body.length)
  body.copy(bytes, 20)
  putInt16(bytes, 20 + body.length, propertiesBytes.length)
  propertiesBytes.copy(bytes, 22 + body.length)
  return bytes
}
