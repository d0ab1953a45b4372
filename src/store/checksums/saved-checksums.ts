import { messageOf } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { DAMAGE_FILE } from '../commit-log/damage-file.ts'
import type { LogBytes } from '../commit-log/whole-records.ts'
import { filesIn } from '../files/file-folders.ts'
import { BlockCheck, type CheckedStore, withReadFunction } from './block-check.ts'
import { CHECKSUMS_FOLDER, ChecksumTable } from './checksum-table.ts'

/** Returns a checksum verifier for a log, for tools that do not open the store. */
export function savedChecksums(
  files: LogBytes & { readRawSync: LogBytes['readSync'] },
  store: CheckedStore & { disk: Disk; rootDir: string },
): BlockCheck {
  const raw = withReadFunction(files, (target, offset) => files.readRawSync(target, offset))
  const check = new BlockCheck(raw, new ChecksumTable({ ...store, fileBytes: files.fileBytes }), store)
  try {
    for (const range of DAMAGE_FILE.in(store.disk, store.rootDir).read()?.suspects ?? [])
      check.suspects.add(range)
  } catch (error) {
    store.logger.warn({ error: messageOf(error) }, 'could not read the list of damaged parts of the log')
  }
  check.clearProvenSuspects()
  return check
}

/** Returns the log offset up to which checksums were saved. It lags behind the log by at most a second. */
export function checksummedEnd(store: {
  disk: Disk
  rootDir: string
  fileBytes: number
  logger: Logger
}): number {
  const table = new ChecksumTable(store)
  // Truncating the log leaves later checksum files empty, so find the last one with content.
  const last = filesIn(store.disk, CHECKSUMS_FOLDER.pathIn(store.rootDir))
    .map(Number)
    .findLast((start) => table.savedEnd(start) > start)
  return last === undefined ? 0 : table.savedEnd(last)
}
