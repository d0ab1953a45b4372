import { errnoOf } from '../../base/errors.ts'

const PARENT_POLL_MS = 200

/** Calls back, again and again, when the process that has started this one has ended. */
export function watchParent(onEnded: () => void, parent: number = process.ppid): void {
  // an orphan gets a new parent, except on Windows
  const hasEnded = (): boolean => (process.platform === 'win32' ? !exists(parent) : process.ppid !== parent)
  setInterval(() => hasEnded() && onEnded(), PARENT_POLL_MS).unref()
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return errnoOf(error) !== 'ESRCH'
  }
}
