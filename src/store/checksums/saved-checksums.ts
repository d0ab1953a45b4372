import type { Disk, Logger } from '../../base/host.ts'
import type { LogBytes } from '../commit-log/whole-records.ts'
import { filesIn } from '../files/file-folders.ts'
import { BlockCheck, readingWith } from './block-check.ts'
import { CHECKSUMS_FOLDER, SumTable } from './sum-table.ts'

/** Returns the check of a log for a tool that does not open its store. */
export function savedChecksums(
  files: LogBytes & { readRawSync: LogBytes['readSync'] },
  store: { disk: Disk; rootDir: string; logger: Logger },
): BlockCheck {
  const raw = readingWith(files, (target, offset) => files.readRawSync(target, offset))
  return new BlockCheck(raw, new SumTable({ ...store, fileBytes: files.fileBytes }), store.logger)
}

/** Returns the log offset up to which checksums were saved. They follow the log within a second. */
export function checksummedEnd(store: {
  disk: Disk
  rootDir: string
  fileBytes: number
  logger: Logger
}): number {
  const table = new SumTable(store)
  // a cut of the log leaves the later files empty
  const last = filesIn(store.disk, CHECKSUMS_FOLDER.pathIn(store.rootDir))
    .map(Number)
    .findLast((start) => table.savedEnd(start) > start)
  return last === undefined ? 0 : table.savedEnd(last)
}
