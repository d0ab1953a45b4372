import { errnoOf, isDiskFull, MqError } from '../../base/errors.ts'
import { LogLockedError } from '../../base/log-locked-error.ts'
import { terminalLines } from '../../base/written/terminal-text.ts'
import { UnreadableQueueError } from '../../store/consume-queue/unreadable-queues.ts'

/** The errors that mean disk damage. Node.js has no names for Linux's EBADMSG and EUCLEAN (damaged metadata). */
const DAMAGE_ERRORS: ReadonlySet<string | undefined> = new Set([
  'EIO',
  'Unknown system error -74',
  'Unknown system error -117',
])

/** What to do next, for the error kinds whose messages do not say so. */
const advice: Readonly<Partial<Record<MqError['kind'], string>>> = {
  storeLocked: 'Stop that process, or choose another folder with --store-path-root-dir',
  storeTooNew: 'Install that version, or choose another folder with --store-path-root-dir',
  storeUnreadable:
    'No data was deleted. Check that --store-path-root-dir and the --mapped-file-size-... settings are those that the store was ' +
    'written with, restore the file, or choose an empty folder',
}

const LOG_LOCKED_ADVICE =
  'Stop that process, or choose another folder for the log with --store-path-commit-log'

/** The text for a start that failed: one line, or a stack for internal errors. */
export function startFailureText(error: unknown): string {
  return terminalLines(textOf(error))
}

function textOf(error: unknown): string {
  if (error instanceof UnreadableQueueError) return error.message
  if (error instanceof MqError && error.kind !== 'internal') {
    const toDo = error instanceof LogLockedError ? LOG_LOCKED_ADVICE : advice[error.kind]
    return toDo === undefined ? error.message : `${error.message}. ${toDo}`
  }
  if (!(error instanceof Error)) return String(error)
  // Treat a system error as a disk problem: a missing permission, a read-only file system or a full disk.
  if (errnoOf(error) !== undefined) {
    const isFolder = 'syscall' in error && error.syscall === 'mkdir'
    const what = isFolder ? 'cannot create a folder of the store' : 'cannot use the store'
    return `${what}: ${error.message}. ${diskAdviceOf(error)}`
  }
  return error.stack ?? error.message
}

function diskAdviceOf(error: Error): string {
  if (isDiskFull(error)) return 'Free some space on its disk'
  if (DAMAGE_ERRORS.has(errnoOf(error)))
    return 'The disk or its file system is damaged: check them, for example with fsck'
  return 'Check --store-path-root-dir'
}
