import { readdirSync } from 'node:fs'
import { getHeapCodeStatistics, getHeapSpaceStatistics, setFlagsFromString, writeHeapSnapshot } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** The probe of the bench `turns` has SIGUSR2, and both can be in one process. */
export const SAMPLE_SIGNAL = 'SIGURG'

/** What a process holds after a garbage collection. */
export interface MemorySample {
  /** Without compiled code, which grows until all paths have run often. */
  readonly heapBytes: number
  readonly bufferBytes: number
  readonly rssBytes: number
  readonly openFiles: number
  readonly cpuS: number
  /** Disk space of its store, without the log. Undefined if it has none. */
  readonly storeBytes?: number
}

/** Node.js 24 has separate spaces for code and its metadata. Its statistics of code miss a part of their growth. */
function codeBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => /code|trusted/.test(space_name))
  if (spaces.some(({ space_name }) => space_name === 'trusted_space'))
    return spaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0)
  const code = getHeapCodeStatistics()
  return code.code_and_metadata_size + code.bytecode_and_metadata_size
}

let collectGarbage: (() => void) | undefined

/**
 * Collects the garbage of this process, and measures it.
 * @param snapshot path of a heap snapshot to write, without its ending
 */
export function ownSample(snapshot?: string): MemorySample {
  if (!collectGarbage) setFlagsFromString('--expose-gc')
  collectGarbage ??= runInNewContext('gc') as () => void
  // the second collection waits until the first has freed its buffers
  collectGarbage()
  collectGarbage()
  const { arrayBuffers, heapUsed, rss } = process.memoryUsage()
  const { system, user } = process.cpuUsage()
  const sample = {
    heapBytes: heapUsed - codeBytes(),
    bufferBytes: arrayBuffers,
    rssBytes: rss,
    openFiles: readdirSync('/proc/self/fd').length,
    cpuS: (system + user) / 1e6,
  }
  if (snapshot) writeHeapSnapshot(`${snapshot}.heapsnapshot`)
  return sample
}
