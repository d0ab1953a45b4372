import { nextWhole, wholeBytesAt } from '../../store/commit-log/whole-records.ts'
import type { FileSequence } from '../../store/files/file-sequence.ts'

/**
 * Finds up to where a log is the same as that of a master which has no epochs, by comparing records:
 * if both logs have one at the same offset, everything before it is the same too.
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
    const at = nextWhole(files, middle, high)
    const record = Buffer.alloc(at < high ? wholeBytesAt(files, at) : 0)
    files.readSync(record, at)
    if (at < high && (await masterHas(at, record))) {
      same = at + record.length
      low = same
    } else high = middle
  }
  return same
}
