import type { Host } from '../../base/host.ts'
import type { LogChecksums } from '../checksums/log-checksums.ts'
import type { IndexService } from '../index/index-service.ts'
import type { StoreSettings } from '../store-settings.ts'
import { IndexScrub, type IndexScrubParts } from './index-scrub.ts'
import { logScrub } from './log-scrub.ts'
import { QueueScrub, type QueueScrubParts } from './queue-scrub.ts'
import { Scrubber } from './scrubber.ts'

interface Parts extends QueueScrubParts, IndexScrubParts {
  readonly host: Host
  readonly settings: StoreSettings
  readonly checksums: LogChecksums
  readonly index: IndexService | undefined
}

/** Returns a scrubber that checks the log, and then what is derived from it. */
export function storeScrubber(parts: Parts): Scrubber {
  const { checksums, host, index, log, settings } = parts
  const scrubber = new Scrubber(host, settings.rootDir, settings.scrub)
  if (index) scrubber.add(new IndexScrub(index, parts))
  scrubber.add(new QueueScrub(parts))
  scrubber.add(logScrub(log, checksums))
  return scrubber
}
