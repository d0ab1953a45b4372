// A withheld record replaces a message in a bucket's copy of the log. It has the message's size, topic, offsets and
// store time, but no content, and readers skip it. Its born host begins with eight bytes 0xFF, as no address does.
import { int32At } from '../bytes/big-endian.ts'
import { bodyCrc } from '../bytes/crc32.ts'
import type { RecordScan } from './record-scan.ts'
import { MessageSysFlag } from './sys-flag.ts'

/** The tag hash in the queue entry of a withheld record, a placeholder without content. A real tag can have it too. */
export const WITHHELD_TAG = 0x7e57_1e1d

const FieldAt = { BODY_CRC: 8, FLAG: 16, SYS_FLAG: 36, BORN_TIME: 40, BORN_HOST: 48 } as const
const { BORN_HOST_V6, INNER_BATCH, STORE_HOST_V6, TRANSACTION_MASK } = MessageSysFlag
const KEPT_FLAGS = BORN_HOST_V6 | STORE_HOST_V6 | INNER_BATCH | TRANSACTION_MASK

export function isWithheld(buffer: Buffer, at: number): boolean {
  return int32At(buffer, at + FieldAt.BORN_HOST) === -1 && int32At(buffer, at + FieldAt.BORN_HOST + 4) === -1
}

export function withheldFormOf(record: RecordScan): Buffer {
  const { at, buffer, bytes, count, isBatch, storeHostAt, sysFlag } = record
  const properties = isBatch ? `INNER_NUM\u0001${count}` : ''
  const form = Buffer.alloc(bytes)
  const bodyAt = buffer.copy(form, 0, at, record.bodyAt)
  const propertiesAt = bytes - properties.length
  const bodyEnd = propertiesAt - 2 - (record.topicEnd - record.bodyEnd)
  form.writeInt32BE(bodyCrc(form, bodyAt, bodyEnd), FieldAt.BODY_CRC)
  form.writeInt32BE(0, FieldAt.FLAG)
  form.writeInt32BE(sysFlag & KEPT_FLAGS, FieldAt.SYS_FLAG)
  buffer.copy(form, FieldAt.BORN_TIME, storeHostAt - 8, storeHostAt)
  form.fill(0xff, FieldAt.BORN_HOST, storeHostAt - 8 - at)
  form.writeInt32BE(bodyEnd - bodyAt, bodyAt - 4)
  buffer.copy(form, bodyEnd, record.bodyEnd, record.topicEnd)
  form.writeUInt16BE(properties.length, propertiesAt - 2)
  form.write(properties, propertiesAt, 'latin1')
  return form
}
