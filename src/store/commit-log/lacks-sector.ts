import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { SECTOR_BYTES } from './log-gap.ts'

/**
 * Whether a disk sector inside a record is all zeros, as after a power loss or on a worn disk. Only the body has a CRC,
 * so this finds damage in the other fields, which never contain a whole sector of zeros.
 * @param position position of the record in its file
 */
export function lacksSector(record: RecordScan, position: number): boolean {
  // A record without properties ends with a zero length field, which must not count as a lost sector.
  const recordEnd = record.propertiesAt < record.propertiesEnd ? record.propertiesEnd : record.topicEnd
  // Sectors are aligned to the file, not to the record.
  let sector = record.at + SECTOR_BYTES - (position % SECTOR_BYTES)
  while (sector < recordEnd) {
    const sectorEnd = Math.min(sector + SECTOR_BYTES, recordEnd)
    const isInBody = sector >= record.bodyAt && sectorEnd <= record.bodyEnd
    if (isInBody) sector += Math.floor((record.bodyEnd - sector) / SECTOR_BYTES) * SECTOR_BYTES
    else if (isZero(record.buffer, sector, sectorEnd)) return true
    else sector += SECTOR_BYTES
  }
  return false
}

function isZero(buffer: Buffer, at: number, end: number): boolean {
  for (let i = at; i < end; i++) if (buffer[i] !== 0) return false
  return true
}
