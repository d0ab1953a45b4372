import type { Host } from '../../../base/host.ts'
import type { LogChecksums } from '../../checksums/log-checksums.ts'
import type { IndexService } from '../../index/index-service.ts'
import type { Segments } from '../../segments/segments.ts'
import type { StoreSettings } from '../../store-settings.ts'
import { IndexScrub, type IndexScrubParts } from './index-scrub.ts'
import { logScrub } from './log-scrub.ts'
import { QueueScrub, type QueueScrubParts } from './queue-scrub.ts'
import { Scrubber } from './scrubber.ts'
import { segmentScrub } from './segment-scrub.ts'

interface Parts extends QueueScrubParts, IndexScrubParts {
  readonly host: Host
  readonly settings: StoreSettings
  readonly checksums: LogChecksums
  readonly segments: Segments
  readonly index: IndexService | undefined
}

/** Returns a scrubber that checks the log, what is derived from it, and the segments. */
export function storeScrubber(parts: Parts): Scrubber {
  const { checksums, host, index, log, settings } = parts
  const scrubber = new Scrubber(host, settings.rootDir, settings.scrub)
  scrubber.add(segmentScrub(parts.segments))
  if (index) scrubber.add(new IndexScrub(index, parts))
  scrubber.add(new QueueScrub(parts))
  scrubber.add(logScrub(log, checksums))
  return scrubber
}
