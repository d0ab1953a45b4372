import { nextValidRecordOffset, validRecordSizeAt } from '../../store/commit-log/whole-records.ts'
import type { FileSequence } from '../../store/files/file-sequence.ts'

/**
 * Finds the offset up to which a log equals that of a master without epochs, by a binary search over records: if both
 * logs have the same record at an offset, everything before it is the same too.
 * @param from start of the log that both have
 * @param end end of this log
 * @param masterHas whether the master has this record at this offset
 * @returns undefined when they have no record in common
 */
export async function findCommonEnd(
  files: FileSequence,
  { from, end }: { readonly from: number; readonly end: number },
  masterHas: (offset: number, record: Buffer) => Promise<boolean>,
): Promise<number | undefined> {
  let same: number | undefined
  let [low, high] = [from, end]
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2)
    const at = nextValidRecordOffset(files, middle, high)
    const record = Buffer.alloc(at < high ? validRecordSizeAt(files, at) : 0)
    files.readSync(record, at)
    if (at < high && (await masterHas(at, record))) {
      same = at + record.length
      low = same
    } else high = middle
  }
  return same
}
