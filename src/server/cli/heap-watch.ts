import { spawn } from 'node:child_process'
import type { HeapBudget } from '../../base/heap-budget.ts'
import { beginCollection, collectEarly, collectNow, watchLiveHeap } from '../../base/host/real/garbage.ts'
import type { Logger } from '../../base/host.ts'
import { USABLE_HEAP_FRACTION } from '../../transport/memory-budget.ts'
import { relaunchArguments } from '../own-command.ts'
import { watchParent } from './parent-watch.ts'

const MIB = 1024 * 1024

/** The share of a container's memory for the enlarged heap of a large store. By default, Node.js uses half. */
const LARGE_HEAP_SHARE = 0.8

/** How often the heap is measured again while memory that no component accounts for fills much of the budget. */
const MEASURE_MS = 30_000

/**
 * The environment variable with the pid of the parent that restarted this process with a larger heap, and forwards
 * signals.
 */
const PARENT_VARIABLE = 'SMALLER_HEAP_PID'

interface WatchedProcess {
  readonly log: Logger
  readonly heapBytesMax: number
  readonly processBytes: number
  /** Whether the process's memory limit comes from a setting, so that V8 does not know it. */
  readonly isLimitSet: boolean
  budget(): HeapBudget
  isLoading(): boolean
  /** Stops the servers, and then calls `then`. */
  stop(then: () => void): void
}

/**
 * Reports the live heap size to the memory budget. If a store written by an earlier release does not fit while loading,
 * restarts the process with a larger heap, as V8 cannot raise its limit.
 */
export function watchHeap(watched: WatchedProcess): void {
  const { budget, heapBytesMax, isLimitSet, log, processBytes } = watched
  // Limit heap growth: with a large heap, V8 lets garbage grow to three times the live objects.
  if (isLimitSet && processBytes < 2 * heapBytesMax)
    process.getBuiltinModule('node:v8').setFlagsFromString('--heap-growing-percent=30')
  collectEarly(processBytes)
  const parent = Number(process.env[PARENT_VARIABLE])
  delete process.env[PARENT_VARIABLE]
  // The parent cannot forward SIGKILL, so end this process when the parent is gone.
  if (parent) watchParent(() => process.kill(process.pid, 'SIGKILL'), parent)
  setInterval(() => {
    const { limitBytes, percent, unexplainedBytes } = budget()
    if (unexplainedBytes > limitBytes / (percent > 50 ? 20 : 2)) beginCollection()
  }, MEASURE_MS).unref()
  const loadedBytesMax = Math.min(heapBytesMax * USABLE_HEAP_FRACTION, processBytes / 2)
  let isReported = false
  watchLiveHeap((liveBytes) => {
    budget().recordHeapSize(liveBytes)
    if (isReported || liveBytes < loadedBytesMax || !watched.isLoading()) return
    isReported = true
    const heapMiB = Math.floor((processBytes * LARGE_HEAP_SHARE) / MIB)
    const isChosen = /max.old.space.size/.test(`${process.env.NODE_OPTIONS} ${process.execArgv}`)
    if (isChosen || process.send || heapMiB * MIB <= heapBytesMax) {
      log.error(
        { stateMiB: Math.floor(liveBytes / MIB), heapMiB: Math.floor(heapBytesMax / MIB) },
        'the state of this store nearly fills the memory. If the start fails, give it more memory (memoryBytesMax, and --max-old-space-size if NODE_OPTIONS has it), and delete what is not needed',
      )
      return
    }
    log.warn(
      { heapMiB },
      'the state of this store is too large for the heap; starting again with a larger one',
    )
    watched.stop(() => restartWithLargerHeap(heapMiB))
  })
}

function restartWithLargerHeap(heapMiB: number): void {
  const args = [...relaunchArguments(process.execArgv), ...process.argv.slice(2)]
  const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --max-old-space-size=${heapMiB}`
  const env = { ...process.env, NODE_OPTIONS }
  const { execve } = process as { execve?: (file: string, args: string[], env: object) => never }
  if (execve && process.platform !== 'win32') execve(process.execPath, [process.execPath, ...args], env)
  // Free memory first: without `execve` (before Node.js 22.15), this process stays alive as the new one's parent.
  collectNow('major')
  collectNow('major')
  const child = spawn(process.execPath, args, {
    stdio: 'inherit',
    env: { ...env, [PARENT_VARIABLE]: String(process.pid) },
  })
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const)
    process.removeAllListeners(signal).on(signal, () => child.kill(signal))
  child.once('exit', (code) => process.exit(code ?? 1))
}
