import { BATCH_COUNT_MAX, hasBatchFlag } from '../../protocol/batch/stored-batch.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { MAGIC_AT, MAGIC_BEGIN } from '../../protocol/message/record-draft.ts'
import { storedLogOffsetOf } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'

/** Bytes of a record up to and including its sysFlag. */
const HEAD_BYTES = 40

/** Maximum number of possible batch headers to yield, because checking each costs a read and bodies can forge them. */
const CANDIDATES_MAX = 4

/** Bytes to search backwards for a batch header: a short distance, which is usually enough, then the maximum. */
const SEARCH_DISTANCES = [4096, BATCH_COUNT_MAX]

/**
 * Finds what looks like the heads of batches that begin before a position of the log and cover it, nearest first.
 * Bodies can contain forged heads, so the caller must confirm them.
 * @throws the disk's error
 */
export function* batchHeadsBefore(
  log: CommitLog,
  position: number,
): Generator<{ at: number; bytes: number }, void, void> {
  // A record lies in one log file and in one memory chunk, so the search can stop at its start.
  const chunk = log.tail.find(position)
  const first = chunk?.base ?? log.files.startOf(position)
  let [end, left] = [position, CANDIDATES_MAX]
  for (const distance of SEARCH_DISTANCES) {
    const from = Math.max(position - distance, first)
    if (from === end) return
    const part = Buffer.alloc(end - from + HEAD_BYTES)
    if (chunk) chunk.buffer.copy(part, 0, from - chunk.base, chunk.used)
    else log.files.readRawSync(part, from)
    let found = part.lastIndexOf(MAGIC_BEGIN, end - from - 1 + MAGIC_AT)
    for (; found >= MAGIC_AT && left > 0; found = part.lastIndexOf(MAGIC_BEGIN, found - 1)) {
      const head = part.subarray(found - MAGIC_AT)
      const [at, bytes] = [from + found - MAGIC_AT, int32At(head, 0)]
      if (storedLogOffsetOf(head) !== at || !hasBatchFlag(head) || at + bytes <= position) continue
      left--
      yield { at, bytes }
    }
    end = from
  }
}
