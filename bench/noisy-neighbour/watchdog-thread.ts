// Kills a process whose anonymous memory is above its limit, as the kernel does in a container.
// It has a thread of its own, because a load can block the main one.
import { workerData } from 'node:worker_threads'
import { memoryMiB, startTicks } from '../measure/process-stats.ts'

export interface Watched {
  readonly pid: number
  readonly limitMiB: number
  /** Shared memory, whose only element gets the highest value in MiB. */
  readonly peak: Float64Array
}

const INTERVAL_MS = 10

const { limitMiB, peak, pid }: Watched = workerData
const started = startTicks(pid)

const timer = setInterval(() => {
  const usedMiB = memoryMiB([pid], 'RssAnon')
  const isRunning = started !== undefined && startTicks(pid) === started
  if (isRunning) peak[0] = Math.max(peak[0] ?? 0, usedMiB)
  if (isRunning && usedMiB > limitMiB) process.kill(pid, 'SIGKILL')
  if (!isRunning || usedMiB > limitMiB) clearInterval(timer)
}, INTERVAL_MS)
