import { MqError, messageOf } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import type { SavedState } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import {
  endOfValidRecordBefore,
  nextValidRecordOffset,
  validRecordSizeAt,
} from '../commit-log/whole-records.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import type { IndexPosition } from '../index/index-service.ts'

/** The content of a checkpoint: the log offsets up to which all data that recovery needs is durable. */
export interface Positions {
  /** Records before this offset are dispatched, and their queue entries are durable. */
  readonly dispatched: number
  readonly index: IndexPosition
  /** Store time of the last record before `dispatched`, or a later store time. */
  readonly lastStoreTimestampMs: number
  /** Log offset of the last dispatched record; -1 if none. A start uses it to match these positions to the log. */
  readonly lastRecordAt: number
  /** Start offset of the log. Older releases, which keep no checksums, do not write this field. */
  readonly logStart?: number
  /** Whether the store wrote its records itself instead of replicating them. Older releases do not write this field. */
  readonly isWriter?: boolean
}

/** Bytes of a record up to and including its physical offset. */
const HEAD_BYTES = 36

/** The checkpoint file: a line of JSON and its CRC-32. Written only after the data that it describes is synced. */
export const POSITIONS_FILE = new StateFile<Positions>('ternmq/positions', {
  about: 'up to where log, queues and key index are durable',
  detectedBy: 'checksums',
  repairedFrom: 'log',
  backup: 'leftOut',
  removedBy: 'logReset',
  codec: { encode, decode },
})

/** Reads the saved positions. Undefined if they are missing or damaged; a start then scans the store. */
export function usablePositions(file: SavedState<Positions>, log: Logger): Positions | undefined {
  try {
    return file.read()
  } catch (error) {
    log.warn(
      { path: file.path, error: messageOf(error) },
      'the saved positions are unreadable; scanning the store',
    )
    return undefined
  }
}

/** Returns the last checkpoint's positions, unless an older release without log checksums wrote them. */
export function positionsWithChecksums(disk: Disk, rootDir: string, log: Logger): Positions | undefined {
  const positions = usablePositions(POSITIONS_FILE.in(disk, rootDir), log)
  return positions?.logStart === undefined ? undefined : positions
}

/**
 * Whether positions belong to this log: the end of their last record must match. It does not after
 * a restore of older files, or after another program has cut the log.
 */
export function fitsLog(positions: Positions, files: FileSequence): boolean {
  const { dispatched, lastRecordAt } = positions
  if (dispatched > files.endOffset) return false
  if (lastRecordAt < files.firstOffset) return true
  const head = Buffer.alloc(HEAD_BYTES)
  if (files.readSync(head, lastRecordAt) < HEAD_BYTES) return false
  // Assume a match if the disk has lost the last record, because nothing then contradicts the checkpoint.
  if (files.hasLost(lastRecordAt, lastRecordAt + HEAD_BYTES)) return true
  if (int64At(head, 28) !== lastRecordAt) return isLastRecordDamaged(positions, files)
  const end = lastRecordAt + int32At(head, 0)
  // The last record of a file is followed by an end-of-file marker (blank), so `dispatched` can be the file's end.
  const isBlankBetween =
    files.startOf(dispatched) === dispatched && files.startOf(lastRecordAt) + files.fileBytes === dispatched
  return end === dispatched || (isBlankBetween && end < dispatched) || isLastRecordDamaged(positions, files)
}

/**
 * Whether the checkpoint's last record, or the data after it, is damaged rather than from another log: valid records
 * lead up to it, and none is in its place.
 */
function isLastRecordDamaged({ dispatched, lastRecordAt }: Positions, files: FileSequence): boolean {
  const from = lastRecordAt + validRecordSizeAt(files, lastRecordAt)
  const head = Buffer.alloc(HEAD_BYTES)
  files.readSync(head, from)
  // A log that simply ends here has zeros. Other bytes mean a damaged record.
  const isThere = from < dispatched && head.some((byte) => byte !== 0)
  return (
    isThere &&
    endOfValidRecordBefore(files, from) === from &&
    nextValidRecordOffset(files, from, dispatched) === dispatched
  )
}

/**
 * Whether the log may belong to these positions although it has lost its end: the last records are
 * missing, and nothing was written in their place.
 */
export function mayLackEnd({ dispatched, lastRecordAt }: Positions, files: FileSequence): boolean {
  if (dispatched > files.endOffset || lastRecordAt < files.firstOffset) return false
  const end = endOfValidRecordBefore(files, lastRecordAt)
  return end <= lastRecordAt && nextValidRecordOffset(files, end, dispatched) === dispatched
}

function encode(positions: Positions): Buffer {
  const json = JSON.stringify(positions)
  return Buffer.from(`${json}\n${crc32Of(Buffer.from(json))}\n`)
}

function decode(content: Buffer): Positions {
  const [json = '', crc] = content.toString().split('\n')
  if (crc !== String(crc32Of(Buffer.from(json))))
    throw new MqError('storeUnreadable', 'the positions have a wrong checksum')
  return JSON.parse(json)
}
