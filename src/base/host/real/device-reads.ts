import { readFileSync } from 'node:fs'

const SECTOR_BYTES = 512

/** Sectors that Linux has read from devices for this thread. Reads of the thread pool, such as the scrubber's, do not count. */
export function deviceReadsOfThread(
  read: (path: string, encoding: 'latin1') => string = readFileSync,
): number {
  try {
    const bytes = /^read_bytes: (\d+)/m.exec(read('/proc/thread-self/io', 'latin1'))?.[1]
    return bytes === undefined ? process.resourceUsage().fsRead : Number(bytes) / SECTOR_BYTES
  } catch {
    // A sandbox may hide the per-thread file. Use the process's count, which includes this thread.
    return process.resourceUsage().fsRead
  }
}
