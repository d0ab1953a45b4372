import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import { endOfData } from '../commit-log/cut-tail.ts'
import type { SyncFailureMark } from '../commit-log/sync-failure-mark.ts'
import { partsOf, type UnsavedCopy, writeAgain } from '../commit-log/unsaved-copy.ts'
import type { FileSequence } from '../files/file-sequence.ts'

/** Number of log bytes that are checked in one step for being on disk, and not only in the page cache. */
const COMPARED_BYTES = 8 * 1024 * 1024

export interface DurableLogParts {
  readonly files: FileSequence
  readonly copy: UnsavedCopy
  readonly mark: SyncFailureMark
  readonly logger: Logger
}

/**
 * Makes the log durable from an offset on, in the state that a killed process has left in the
 * kernel. Only then may records be dispatched again to the files of queues. After a failed
 * datasync, another one would succeed wrongly: only the page cache still has the bytes, so that
 * they are copied and written again.
 * @param from records before it were durable when they were dispatched, even if the mark says
 *   otherwise: a power loss may have restored an old mark
 * @throws the disk's error if it fails again: the next start continues from there
 */
export function makeDurable(parts: DurableLogParts, from: number): void {
  const { files, copy, mark, logger } = parts
  const isInterrupted = copy.isWhole && copy.fits(files)
  if (isInterrupted) writeAgain(files, copy.read())
  else if (mark.isSet) copyAndWriteAgain(parts, from)
  try {
    syncAllFiles(parts, from)
  } catch (error) {
    logger.error({ error: messageOf(error) }, 'could not sync the log to disk; writing its end again')
    copyAndWriteAgain(parts, from)
    syncAllFiles(parts, from)
  }
  copy.remove()
}

/**
 * Checks whether the device has the log between two offsets after `makeDurable`. A process that is
 * killed at the moment of a failed datasync leaves no mark, and the kernel does not report the
 * failure again: the bytes can be read, and seem to be synced, until memory runs short.
 * @throws the disk's error
 */
export function* checkDevice(parts: DurableLogParts, from: number, end: number): Steps {
  const { files, copy, mark } = parts
  let at = from
  for (; at < end && files.isOnDevice(at, Math.min(at + COMPARED_BYTES, end)); at += COMPARED_BYTES) yield
  if (at >= end) return
  mark.set(from)
  copyAndWriteAgain(parts, from)
  syncAllFiles(parts, from)
  copy.remove()
}

function copyAndWriteAgain({ files, copy, logger }: DurableLogParts, from: number): void {
  const end = endOfData(files, from, true)
  if (end <= from) {
    // The sync may have failed only for the preallocated zeros after the log end, so remove them.
    files.wipeAfter(from)
    return
  }
  copy.saveSync(partsOf(files, from, end))
  writeAgain(files, copy.read())
  logger.warn({ from, end }, 'a sync of the log had failed; wrote the data again that was only in memory')
}

/**
 * Syncs all files even if one fails: after the disk has recovered, the kernel reports each old
 * failure once per file.
 */
function syncAllFiles({ files, mark }: DurableLogParts, from: number): void {
  const errors: unknown[] = []
  for (const start of files.starts) {
    if (start + files.fileBytes <= from) continue
    try {
      files.datasyncSync(start)
    } catch (error) {
      mark.set(from)
      errors.push(error)
    }
  }
  if (errors.length > 0) throw errors[0]
  files.syncNames()
}
