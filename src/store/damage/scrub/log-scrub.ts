import { type LogChecksums, SCAN_BYTES } from '../../checksums/log-checksums.ts'
import type { CommitLog } from '../../commit-log/commit-log.ts'
import type { ScrubCheck, ScrubStep } from './scrubber.ts'

/** Returns the scrubber check that verifies the log's checksums, up to the durable end at the start of the check. */
export function logScrub(log: CommitLog, checksums: LogChecksums): ScrubCheck {
  return {
    name: 'log',
    async *check(position = '0'): AsyncGenerator<ScrubStep> {
      const { durableEnd } = log
      for (let from = Math.max(Number(position), log.minOffset); from < durableEnd; ) {
        const end = Math.min(from + SCAN_BYTES, durableEnd)
        await checksums.scan(from, end)
        yield { bytes: end - from, position: String(end) }
        from = Math.max(end, log.minOffset)
      }
    },
  }
}
