import { spawn } from 'node:child_process'
import type { HeapBudget } from '../../base/heap-budget.ts'
import { beginCollection, collectEarly, collectNow, followLiveHeap } from '../../base/host/real/garbage.ts'
import type { Logger } from '../../base/host.ts'
import { HEAP_PART } from '../../transport/memory-budget.ts'
import { ownArguments } from '../own-command.ts'
import { watchParent } from './parent-watch.ts'

const MIB = 1024 * 1024

/** Node.js gives its heap half of a container. A store that needs more gets this part. */
const LARGE_HEAP_PART = 0.8

/** While unexplained memory helps to fill the budget, it is measured again after this time. */
const MEASURE_MS = 30_000

/** The variable with the id of the process that has started this one with a larger heap, and stands for it. */
const PARENT_VARIABLE = 'SMALLER_HEAP_PID'

interface Watched {
  readonly log: Logger
  readonly heapBytesMax: number
  readonly processBytes: number
  /** Whether `processBytes` is a setting, of which V8 knows nothing. */
  readonly isLimitSet: boolean
  budget(): HeapBudget
  isLoading(): boolean
  /** Stops the servers, and then calls back. */
  stop(then: () => void): void
}

/**
 * Tells the budget what the heap really holds. A store that an earlier release has filled may not fit into the heap while
 * it loads. The process then starts again with a larger one, because V8 cannot raise its limit later.
 */
export function watchHeap(watched: Watched): void {
  const { budget, heapBytesMax, isLimitSet, log, processBytes } = watched
  // V8 lets garbage grow to three times the live objects if its heap is large
  if (isLimitSet && processBytes < 2 * heapBytesMax)
    process.getBuiltinModule('node:v8').setFlagsFromString('--heap-growing-percent=30')
  collectEarly(processBytes)
  const parent = Number(process.env[PARENT_VARIABLE])
  delete process.env[PARENT_VARIABLE]
  // SIGKILL cannot be passed on
  if (parent) watchParent(() => process.kill(process.pid, 'SIGKILL'), parent)
  setInterval(() => {
    const { limitBytes, percent, unexplainedBytes } = budget()
    if (unexplainedBytes > limitBytes / (percent > 50 ? 20 : 2)) beginCollection()
  }, MEASURE_MS).unref()
  const loadedBytesMax = Math.min(heapBytesMax * HEAP_PART, processBytes / 2)
  let isReported = false
  followLiveHeap((liveBytes) => {
    budget().measured(liveBytes)
    if (isReported || liveBytes < loadedBytesMax || !watched.isLoading()) return
    isReported = true
    const heapMiB = Math.floor((processBytes * LARGE_HEAP_PART) / MIB)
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
    watched.stop(() => startAgain(heapMiB))
  })
}

function startAgain(heapMiB: number): void {
  const args = [...ownArguments(process.execArgv), ...process.argv.slice(2)]
  const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --max-old-space-size=${heapMiB}`
  const env = { ...process.env, NODE_OPTIONS }
  const { execve } = process as { execve?: (file: string, args: string[], env: object) => never }
  if (execve && process.platform !== 'win32') execve(process.execPath, [process.execPath, ...args], env)
  // before Node.js 22.15, this process stays as the parent, and must return its memory first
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
