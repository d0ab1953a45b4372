import { errnoOf } from '../../errors.ts'

/** Pauses in ms between attempts on a file that is in use. Under half a second in total, as they block the loop. */
const PAUSES_MS = [5, 10, 20, 40, 80, 160]

/** Windows errors for a file that another program has open. */
const IN_USE: ReadonlySet<string | undefined> = new Set(['EPERM', 'EACCES', 'EBUSY'])

const sleepCell = new Int32Array(new SharedArrayBuffer(4))

/**
 * Renames or deletes a file. Windows refuses that while another program, mostly a virus scanner,
 * has the file open, so there it is tried again for a moment.
 * @throws the system's error
 */
export function retryInUse<Result>(call: () => Result, platform: string = process.platform): Result {
  if (platform !== 'win32') return call()
  for (const pauseMs of PAUSES_MS) {
    try {
      return call()
    } catch (error) {
      if (!IN_USE.has(errnoOf(error))) throw error
    }
    Atomics.wait(sleepCell, 0, 0, pauseMs)
  }
  return call()
}
