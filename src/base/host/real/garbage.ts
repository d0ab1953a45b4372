/** Unused memory stays this long, because the load may come back. */
const DELAY_MS = 3000

/** V8 begins to mark its heap, in small steps, when buffers have grown by 64 MiB. */
const PRESSURE_BYTES = 80 * 1024 * 1024

/** Makes V8 collect its whole heap, in small steps. */
export function beginCollection(): void {
  // the buffer is never written, so it takes no memory
  Buffer.allocUnsafeSlow(PRESSURE_BYTES)
}

let isPlanned = false

/**
 * Causes a garbage collection in a few seconds. An idle process has none by itself, and `gc()`
 * would stop the event loop for the whole collection.
 */
function collectGarbageSoon(): void {
  if (isPlanned) return
  isPlanned = true
  setTimeout(() => {
    isPlanned = false
    beginCollection()
  }, DELAY_MS).unref()
}

const KEPT_MS = 2000
const kept = new Map<object, NodeJS.Timeout>()

/**
 * Keeps memory from the garbage collector until it was not passed here for a while. A steady load would otherwise lose
 * it in each collection, and cause the next one by allocating it again.
 */
export function collectWhenIdle(memory: object): void {
  clearTimeout(kept.get(memory))
  const timeout = setTimeout(() => {
    kept.delete(memory)
    collectGarbageSoon()
  }, KEPT_MS)
  kept.set(memory, timeout.unref())
}

/** A process may grow by this much before `trimMemorySoon` causes a collection. */
const GROWTH_BYTES = 64 * 1024 * 1024

let settledBytes = 0

/** Plans a collection only after `GROWTH_BYTES` were added or dropped, so frequent calls are cheap. */
export function trimMemorySoon(droppedBytes = 0): void {
  settledBytes -= droppedBytes
  const bytes = process.memoryUsage.rss()
  const hasGrown = bytes > settledBytes + GROWTH_BYTES
  if (hasGrown || bytes < settledBytes) settledBytes = bytes
  if (hasGrown) collectGarbageSoon()
}

type Collect = (options?: { type: 'minor' }) => void

let collect: Collect | undefined

/** Collects garbage at once, which stops the event loop. `minor` frees only young objects, and takes a few milliseconds. */
export function collectNow(type: 'minor' | 'major'): void {
  if (!collect) {
    process.getBuiltinModule('node:v8').setFlagsFromString('--expose-gc')
    collect = process.getBuiltinModule('node:vm').runInNewContext('gc') as Collect
  }
  // Node.js 20 takes any argument for `minor`
  if (type === 'minor') collect({ type })
  else collect()
}

const CHECK_MS = 20

/** The collection of a larger heap would take more than about 100 ms, so it is done in small steps. */
const STOPPING_HEAP_BYTES_MAX = 128 * 1024 * 1024

/** Tells when the memory in use has grown by a step from its lowest value since the last time. */
export class Growth {
  readonly #stepBytes: number
  #leastBytes = Number.POSITIVE_INFINITY

  constructor(stepBytes: number) {
    this.#stepBytes = stepBytes
  }

  /** @param isWanted while it returns false, nothing is due, and the lowest value is kept */
  isDue(bytes: number, isWanted: () => boolean): boolean {
    this.#leastBytes = Math.min(this.#leastBytes, bytes)
    if (bytes - this.#leastBytes < this.#stepBytes || !isWanted()) return false
    this.#leastBytes = bytes
    return true
  }
}

/**
 * V8 lets 64 MiB of unused buffers pile up, and as much of young objects. A process below 1 GiB cannot afford that:
 * here each gets a sixteenth of the limit. Young garbage is collected above 70 % of the limit, and all above 85 %.
 */
export function collectEarly(processBytes: number): void {
  const stepBytes = processBytes / 16
  if (stepBytes >= GROWTH_BYTES) return
  const v8 = process.getBuiltinModule('node:v8')
  const [young, old] = [new Growth(stepBytes), new Growth(stepBytes)]
  const isAbove = (part: number) => (): boolean => process.memoryUsage.rss() > processBytes * part
  let isYoungFixed = false
  setInterval(() => {
    const isYoungFull = spaceOf('new_space').space_size >= stepBytes
    if (isYoungFull !== isYoungFixed) {
      isYoungFixed = isYoungFull
      v8.setFlagsFromString(`--semi-space-growth-factor=${isYoungFixed ? 1 : 2}`)
    }
    const { external_memory: bufferBytes, used_heap_size: heapBytes } = v8.getHeapStatistics()
    if (old.isDue(bufferBytes + heapBytes, isAbove(0.85))) {
      if (heapBytes > STOPPING_HEAP_BYTES_MAX) beginCollection()
      else collectNow('major')
    } else if (young.isDue(bufferBytes + heapBytes, isAbove(0.7))) collectNow('minor')
  }, CHECK_MS).unref()
}

function spaceOf(name: string): { space_size: number; space_used_size: number } {
  const spaces = process.getBuiltinModule('node:v8').getHeapSpaceStatistics()
  return spaces.find((space) => space.space_name === name) ?? { space_size: 0, space_used_size: 0 }
}

let collections: FinalizationRegistry<undefined> | undefined

/** Calls back after each full garbage collection, with the size of the objects that have survived it. */
export function followLiveHeap(callback: (bytes: number) => void): void {
  collections = new FinalizationRegistry(() => {
    collections?.register({}, undefined)
    const spaces = process.getBuiltinModule('node:v8').getHeapSpaceStatistics()
    const old = spaces.filter((space) => !space.space_name.startsWith('new_'))
    callback(old.reduce((sum, space) => sum + space.space_used_size, 0))
  })
  collections.register({}, undefined)
}

const ACCEPTS_PER_CHECK = 1024
const ACCEPTS_GROWTH = 1.2

let acceptCount = 0
let collectedBytes = Number.POSITIVE_INFINITY

/**
 * Called for each accepted connection. Thousands of them leave much garbage between their objects. By itself, V8
 * would grow the heap to a multiple before it uses that space again.
 */
export function collectBetweenAccepts(): void {
  if (++acceptCount % ACCEPTS_PER_CHECK !== 0) return
  const bytes = spaceOf('old_space').space_used_size
  const hasGrown = bytes > ACCEPTS_GROWTH * collectedBytes
  if (hasGrown || bytes < collectedBytes) collectedBytes = bytes
  if (hasGrown) beginCollection()
}
