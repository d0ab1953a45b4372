/** Default size of the Node.js thread pool, which runs all asynchronous file calls. */
const POOL_THREADS = 4

/** Pool threads that background syncs leave free: one for log syncs, and one for reads and writes. */
const THREADS_KEPT_FREE = 2

/**
 * Limits the number of syncs that run in the background at once. On a slow disk they would occupy all
 * threads of the pool, and messages would wait for them.
 */
export class SyncLimiter {
  readonly #waiting: (() => void)[] = []
  #freeSlots: number

  /** @param poolThreads value of `UV_THREADPOOL_SIZE` */
  constructor(poolThreads: string | undefined) {
    const threads = poolThreads === undefined ? POOL_THREADS : Number.parseInt(poolThreads, 10) || 1
    this.#freeSlots = Math.max(threads - THREADS_KEPT_FREE, 1)
  }

  /** Calls `sync` as soon as the limit allows it, in the order of these calls. */
  async run(sync: () => Promise<void>): Promise<void> {
    if (this.#freeSlots > 0) this.#freeSlots--
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      await sync()
    } finally {
      const next = this.#waiting.shift()
      if (next) next()
      else this.#freeSlots++
    }
  }
}
