import { errnoOf } from '../../base/errors.ts'

const PARENT_POLL_MS = 200

/** Polls the parent process, and calls `onEnded` at every poll after the parent has exited. */
export function watchParent(onEnded: () => void, parent: number = process.ppid): void {
  // An orphan gets a new parent pid, except on Windows, where the parent's existence is checked instead.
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
