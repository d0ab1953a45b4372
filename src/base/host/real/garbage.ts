/** Delay before unused memory is collected, because the load may come back. */
const DELAY_MS = 3000

/** Size of a dummy buffer that triggers a collection: V8 begins incremental marking after 64 MiB of new buffers. */
const PRESSURE_BYTES = 80 * 1024 * 1024

/** Makes V8 collect its whole heap, in small steps. */
export function beginCollection(): void {
  // the buffer is never written, so it takes no memory
  Buffer.allocUnsafeSlow(PRESSURE_BYTES)
}

let isCollectionPlanned = false

/**
 * Causes a garbage collection in a few seconds. An idle process has none by itself, and `gc()`
 * would stop the event loop for the whole collection.
 */
function collectGarbageSoon(): void {
  if (isCollectionPlanned) return
  isCollectionPlanned = true
  setTimeout(() => {
    isCollectionPlanned = false
    beginCollection()
  }, DELAY_MS).unref()
}

const RETAIN_MS = 2000
const retainedMemory = new Map<object, NodeJS.Timeout>()

/**
 * Holds a reference to `memory` until it has not been passed here for a while. Under steady load, each collection would
 * otherwise free it, and allocating it again would cause the next one.
 */
export function collectWhenIdle(memory: object): void {
  clearTimeout(retainedMemory.get(memory))
  const timeout = setTimeout(() => {
    retainedMemory.delete(memory)
    collectGarbageSoon()
  }, RETAIN_MS)
  retainedMemory.set(memory, timeout.unref())
}

/** A process may grow by this much before `trimMemorySoon` causes a collection. */
const GROWTH_BYTES = 64 * 1024 * 1024

let baselineRssBytes = 0

/** Plans a collection only after `GROWTH_BYTES` were added or dropped, so frequent calls are cheap. */
export function trimMemorySoon(droppedBytes = 0): void {
  baselineRssBytes -= droppedBytes
  const bytes = process.memoryUsage.rss()
  const hasGrown = bytes > baselineRssBytes + GROWTH_BYTES
  if (hasGrown || bytes < baselineRssBytes) baselineRssBytes = bytes
  if (hasGrown) collectGarbageSoon()
}

type GcFunction = (options?: { type: 'minor' }) => void

let collect: GcFunction | undefined

/** Collects garbage at once, which stops the event loop. `minor` frees only young objects, and takes a few milliseconds. */
export function collectNow(type: 'minor' | 'major'): void {
  if (!collect) {
    process.getBuiltinModule('node:v8').setFlagsFromString('--expose-gc')
    collect = process.getBuiltinModule('node:vm').runInNewContext('gc') as GcFunction
  }
  // Node.js 20 treats any argument of `gc` as `minor`, so a major collection passes none.
  if (type === 'minor') collect({ type })
  else collect()
}

const MEMORY_CHECK_MS = 20

/** Largest heap that is collected in one pause. A larger one would block for over 100 ms, so it is done in steps. */
const STOPPING_HEAP_BYTES_MAX = 128 * 1024 * 1024

/** Detects that memory use has grown by `stepBytes` above its lowest value since the last detection. */
export class GrowthDetector {
  readonly #stepBytes: number
  #leastBytes = Number.POSITIVE_INFINITY

  constructor(stepBytes: number) {
    this.#stepBytes = stepBytes
  }

  /** Whether memory has grown by a step. While `isWanted` returns false, reports nothing and keeps the minimum. */
  hasGrown(bytes: number, isWanted: () => boolean): boolean {
    this.#leastBytes = Math.min(this.#leastBytes, bytes)
    if (bytes - this.#leastBytes < this.#stepBytes || !isWanted()) return false
    this.#leastBytes = bytes
    return true
  }
}

/**
 * Collects garbage early in a process limited to less than 1 GiB. V8 lets 64 MiB each of unused buffers and young
 * objects pile up; here each gets 1/16 of the limit. Minor collections run above 70 % of the limit, major above 85 %.
 */
export function collectEarly(processBytes: number): void {
  const stepBytes = processBytes / 16
  if (stepBytes >= GROWTH_BYTES) return
  const v8 = process.getBuiltinModule('node:v8')
  const [young, old] = [new GrowthDetector(stepBytes), new GrowthDetector(stepBytes)]
  const isAbove = (part: number) => (): boolean => process.memoryUsage.rss() > processBytes * part
  let isYoungFixed = false
  setInterval(() => {
    const isYoungFull = heapSpaceOf('new_space').space_size >= stepBytes
    if (isYoungFull !== isYoungFixed) {
      isYoungFixed = isYoungFull
      v8.setFlagsFromString(`--semi-space-growth-factor=${isYoungFixed ? 1 : 2}`)
    }
    const { external_memory: bufferBytes, used_heap_size: heapBytes } = v8.getHeapStatistics()
    if (old.hasGrown(bufferBytes + heapBytes, isAbove(0.85))) {
      if (heapBytes > STOPPING_HEAP_BYTES_MAX) beginCollection()
      else collectNow('major')
    } else if (young.hasGrown(bufferBytes + heapBytes, isAbove(0.7))) collectNow('minor')
  }, MEMORY_CHECK_MS).unref()
}

function heapSpaceOf(name: string): { space_size: number; space_used_size: number } {
  const spaces = process.getBuiltinModule('node:v8').getHeapSpaceStatistics()
  return spaces.find((space) => space.space_name === name) ?? { space_size: 0, space_used_size: 0 }
}

let gcWatcher: FinalizationRegistry<undefined> | undefined

/** Calls back after each full garbage collection, with the size of the objects that have survived it. */
export function watchLiveHeap(callback: (bytes: number) => void): void {
  gcWatcher = new FinalizationRegistry(() => {
    gcWatcher?.register({}, undefined)
    const spaces = process.getBuiltinModule('node:v8').getHeapSpaceStatistics()
    const old = spaces.filter((space) => !space.space_name.startsWith('new_'))
    callback(old.reduce((sum, space) => sum + space.space_used_size, 0))
  })
  gcWatcher.register({}, undefined)
}

const ACCEPTS_PER_CHECK = 1024
const ACCEPT_GC_GROWTH_FACTOR = 1.2

let acceptCount = 0
let collectedBytes = Number.POSITIVE_INFINITY

/**
 * Called for each accepted connection. Thousands of them leave much garbage between their objects. By itself, V8
 * would grow the heap to a multiple before it uses that space again.
 */
export function collectBetweenAccepts(): void {
  if (++acceptCount % ACCEPTS_PER_CHECK !== 0) return
  const bytes = heapSpaceOf('old_space').space_used_size
  const hasGrown = bytes > ACCEPT_GC_GROWTH_FACTOR * collectedBytes
  if (hasGrown || bytes < collectedBytes) collectedBytes = bytes
  if (hasGrown) beginCollection()
}
