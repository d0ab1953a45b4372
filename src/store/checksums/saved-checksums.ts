import type { Disk, Logger } from '../../base/host.ts'
import type { LogBytes } from '../commit-log/whole-records.ts'
import { BlockCheck, readingWith } from './block-check.ts'
import { SumTable } from './sum-table.ts'

/** Returns the check of a log for a tool that does not open its store. */
export function savedChecksums(
  files: LogBytes & { readRawSync: LogBytes['readSync'] },
  store: { disk: Disk; rootDir: string; logger: Logger },
): BlockCheck {
  const raw = readingWith(files, (target, offset) => files.readRawSync(target, offset))
  return new BlockCheck(raw, new SumTable({ ...store, fileBytes: files.fileBytes }), store.logger)
}
