import { readdirSync, readFileSync, statSync } from 'node:fs'
import { isOutOfFiles } from '../../errors.ts'
import type { ProcessUsage } from '../../process-usage.ts'
import { LoopWatch } from './loop-watch.ts'

const OPEN_FILES = '/proc/self/fd'

let loopWatch: LoopWatch | undefined

/** CPU, memory, file and event loop figures of this process. */
export const realUsage: ProcessUsage = {
  uptimeMs: () => Math.round(process.uptime() * 1000),
  cpuSeconds() {
    const { system, user } = process.cpuUsage()
    return (system + user) / 1_000_000
  },
  residentBytes: () => unlessOutOfFiles(process.memoryUsage.rss),
  files() {
    const countMax = openFilesLimit()
    if (!Number.isFinite(countMax)) return undefined
    // Since Linux 6.2, the size of /proc/self/fd is the number of open files.
    return unlessOutOfFiles(() => ({
      count: statSync(OPEN_FILES).size || readdirSync(OPEN_FILES).length,
      countMax,
    }))
  },
  loop() {
    loopWatch ??= new LoopWatch()
    return loopWatch.read()
  },
}

/** Reads a figure that Linux keeps in a file. Undefined if the process cannot open another file. */
function unlessOutOfFiles<Figure>(read: () => Figure): Figure | undefined {
  try {
    return read()
  } catch (error) {
    if (isOutOfFiles(error)) return undefined
    throw error
  }
}

/** Limit of open files of this process. Infinite if the system does not report it. */
export function openFilesLimit(): number {
  try {
    const [, text] = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return text === undefined ? Number.POSITIVE_INFINITY : Number(text)
  } catch {
    // The system is not Linux, so only the configured limits apply.
    return Number.POSITIVE_INFINITY
  }
}
