import { isOutOfFiles } from '../../errors.ts'
import type { ProcessUsage } from '../../process-usage.ts'
import { LoopWatch } from './loop-watch.ts'

let loopWatch: LoopWatch | undefined

/** The usage of this process. */
export const realUsage: ProcessUsage = {
  uptimeMs: () => Math.round(process.uptime() * 1000),
  cpuSeconds() {
    const { system, user } = process.cpuUsage()
    return (system + user) / 1_000_000
  },
  residentBytes() {
    try {
      return process.memoryUsage.rss()
    } catch (error) {
      // Linux has this figure in a file
      if (isOutOfFiles(error)) return undefined
      throw error
    }
  },
  loop() {
    loopWatch ??= new LoopWatch()
    return loopWatch.read()
  },
}
