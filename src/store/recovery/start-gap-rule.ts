import { endOfData } from '../commit-log/cut-tail.ts'
import { type GapRule, isTorn, type LogGap } from '../commit-log/log-gap.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import type { Positions } from './recovery-positions.ts'

/**
 * Decides which damaged records a start skips: all that are followed by whole ones. Exception:
 * records that a power loss has torn after the last position known to be durable end the log.
 * There, the flush mode allows to lose the end of the log, but no messages in between. Records that
 * were durable remain part of the log, even if they are damaged now.
 */
export function startGapRule(
  store: {
    readonly files: FileSequence
    readonly positions: Positions | undefined
    readonly wasCleanStop: boolean
    /** Whether the saved positions are outdated: other files show records after them. */
    readonly arePositionsOld: boolean
    /** Log offset up to which the log is known to have been durable, even if the last checkpoint is older. */
    readonly knownEnd?: number
    /** Whether a power loss may have torn records. The log then ends at a torn one, even if valid ones follow. */
    readonly mayBeTorn: boolean
  },
  from: number,
  onGap: (gap: LogGap) => void,
): GapRule {
  const { files, mayBeTorn, positions, wasCleanStop } = store
  const durableEnd = Math.max(positions?.dispatched ?? 0, store.knownEnd ?? 0)
  let isEndKnown = wasCleanStop && positions !== undefined && !store.arePositionsOld
  let dataEnd: number | undefined
  return {
    knownEnd: durableEnd,
    get end(): number {
      if (isEndKnown) return durableEnd
      dataEnd ??= Math.max(endOfData(files, from), durableEnd)
      return dataEnd
    },
    onBad: (offset) => {
      // A clean stop leaves only zeros after the checkpoint, so other data there means the checkpoint is outdated.
      if (offset >= durableEnd) isEndKnown = false
    },
    passes: (gap) => {
      if (mayBeTorn && gap.from >= durableEnd && isTorn(files, gap)) return false
      onGap(gap)
      return true
    },
  }
}
