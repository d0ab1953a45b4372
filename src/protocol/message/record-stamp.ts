import { crc32Of } from '../bytes/crc32.ts'
import { RecordScan } from './record-scan.ts'

/** The first field after the checksum of the body. */
const QUEUE_ID_AT = 12

/** Identifies a valid record by its offsets, times and hosts, without revealing its content. */
export function recordStampOf(record: Buffer): string {
  const scan = new RecordScan()
  scan.readChecked(record, 0)
  return String(crc32Of(record, QUEUE_ID_AT, scan.bodyAt))
}
