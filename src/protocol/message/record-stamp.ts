import { crc32Of } from '../bytes/crc32.ts'
import { RecordScan } from './record-scan.ts'

/** Position of the queue id, the first field after the body's checksum. */
const QUEUE_ID_AT = 12

/** Returns a fingerprint of a valid record's offsets, times and hosts, which does not reveal its content. */
export function recordStampOf(record: Buffer): string {
  const scan = new RecordScan()
  scan.readChecked(record, 0)
  return String(crc32Of(record, QUEUE_ID_AT, scan.bodyAt))
}
