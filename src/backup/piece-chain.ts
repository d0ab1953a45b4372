import { skipAllGaps } from '../store/commit-log/log-gap.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import { isBlankFile, nextValidRecordOffset } from '../store/commit-log/whole-records.ts'
import { RangeSet } from '../store/files/range-set.ts'
import type { BackupFolder } from './backup-folder.ts'
import { CHUNK_BYTES, type Job } from './job.ts'
import type { LiveLog } from './live-log.ts'
import type { BackupLogPiece } from './manifest.ts'
import { PieceCopy } from './piece-copy.ts'

interface PieceChainParts {
  readonly folder: BackupFolder
  readonly job: Job
  /** Called after each log piece is copied, with all pieces so far. */
  readonly onCopied: (pieces: readonly BackupLogPiece[], piece: BackupLogPiece) => Promise<void>
}

/** The pieces of one log that a backup has copied so far, sorted by offset. */
export class PieceChain {
  pieces: readonly BackupLogPiece[]
  readonly #parts: PieceChainParts

  /** @param known the pieces from an earlier backup of this log */
  constructor(parts: PieceChainParts, known: readonly BackupLogPiece[]) {
    this.#parts = parts
    this.pieces = known.filter((piece) => parts.folder.has(piece))
  }

  /**
   * Drops the pieces that have expired or were truncated from the log. As in replication, two logs with the same record
   * at the same offset are equal before it. So older pieces are not compared, and survive damage on the broker's disk.
   */
  follow(log: LiveLog): void {
    const last = this.pieces.findLastIndex(({ tail }) => tail && log.matchesMark(tail))
    this.pieces = this.pieces.slice(0, last + 1).filter(({ from }) => from >= log.firstOffset)
  }

  /**
   * Drops the copied pieces whose damage the broker has since repaired, so that they are copied again.
   * @throws StoreChangedError; the disk's error
   */
  dropRepaired(log: LiveLog): void {
    this.pieces = this.pieces.filter((piece) => !isRepaired(log, piece))
  }

  /**
   * Copies all missing log ranges before an offset.
   * @throws StoreChangedError; the disk's error. Completed pieces are kept
   */
  async extend(log: LiveLog, end: number): Promise<void> {
    const { job, onCopied } = this.#parts
    const ranges = this.#missingRanges(log, end)
    job.begin(
      'copying the log',
      ranges.reduce((sum, range) => sum + range.end - range.from, 0),
    )
    for (const range of ranges) {
      for (let at = range.from; at < range.end; ) {
        const before = this.pieces.findLast(({ from, tail }) => tail && from < at)
        // When filling a gap, do not verify the preceding record against the log, where it may be damaged by now.
        const guard = this.pieces.some(({ from }) => from > at) ? undefined : before?.tail
        const piece = await new PieceCopy({ ...this.#parts, log }, at, guard).run(range.end)
        this.pieces = [...this.pieces, piece].sort((one, other) => one.from - other.from)
        await onCopied(this.pieces, piece)
        at = piece.end
      }
    }
  }

  /** Returns the log ranges before `end` that no piece covers. Each range lies within one file. */
  #missingRanges(log: LiveLog, end: number): { from: number; end: number }[] {
    const ranges: { from: number; end: number }[] = []
    let next = 0
    for (const { start } of log.files) {
      const limit = Math.min(start + log.fileBytes, end)
      for (let at = start; at < limit; ) {
        const piece = this.pieces[next]
        const until = Math.min(piece?.from ?? limit, limit)
        if (until > at) ranges.push({ from: at, end: until })
        if (!piece || piece.from >= limit) break
        at = Math.max(at, piece.end)
        next++
      }
    }
    return ranges
  }
}

/** Whether the broker has repaired a damaged log range, so that the log has more records there than the backup. */
function isRepaired(log: LiveLog, { damage, end, from, records }: BackupLogPiece): boolean {
  if (!log.has(from)) return false
  if (damage.length === 0)
    return records === 0 && !isBlankFile(log, from) && nextValidRecordOffset(log, from, end) < end
  if (damage.every((gap) => nextValidRecordOffset(log, gap.from, gap.end) === gap.end)) return false
  const known = new RangeSet(damage)
  const walk = new LogWalk(log.fileAt(from), from, { ...skipAllGaps(end), knownEnd: end }, CHUNK_BYTES)
  let [keptCount, newCount] = [0, 0]
  while (walk.next() && walk.end <= end) {
    if (known.overlaps(walk.record.physicalOffset, walk.end)) newCount++
    else keptCount++
  }
  return newCount > 0 && keptCount === records
}

/** Whether this is the log that earlier backups copied: it shares a record with them, or begins after their end. */
export function continuesPieces(log: LiveLog, pieces: readonly BackupLogPiece[]): boolean {
  const marks = pieces.flatMap(({ head, tail }) => (head && tail ? [head, tail] : []))
  return marks.every(({ from }) => from < log.firstOffset) || marks.some((mark) => log.matchesMark(mark))
}
