import type { Clock, Timer } from '../../../host.ts'

/** A job for a `PoolLane`. It makes one file call at a time, and a long job calls `progress` between them. */
export type LaneWork<Result> = (progress: () => void) => Promise<Result>

interface Job {
  run(): Promise<void>
  /** Rejects the queued job if all threads of the lane hang. Absent if the job waits without a limit. */
  readonly reject?: (error: Error) => void
}

/**
 * Creates a read lane and a write lane with a quarter of the thread pool each. The rest stays free for the log, even if
 * a mount hangs.
 * @param poolThreads value of `UV_THREADPOOL_SIZE`
 */
export function poolLanes(clock: Clock, poolThreads = ''): { reads: PoolLane; writes: PoolLane } {
  const threads = Math.max(Number.parseInt(poolThreads, 10) >> 2, 1)
  return { reads: new PoolLane(clock, threads, 8000), writes: new PoolLane(clock, threads, 60_000) }
}

/** Limits file calls to some threads of the pool. A hung call cannot be cancelled, and keeps its thread. */
export class PoolLane {
  readonly #clock: Clock
  readonly #threads: number
  readonly #limitMs: number
  #waiting: Job[] = []
  #running = 0
  #hungCount = 0

  constructor(clock: Clock, threads: number, limitMs: number) {
    this.#clock = clock
    this.#threads = threads
    this.#limitMs = limitMs
  }

  /** Queues and runs a job. Rejects if it makes no progress within the time limit, or while all threads hang. */
  run<Result>(work: LaneWork<Result>): Promise<Result> {
    return new Promise((resolve, reject) =>
      this.#add({ run: () => this.#runWithTimeout(work, reject).then(resolve, reject), reject }),
    )
  }

  /** Like `run`, but waits until a mount responds again. */
  runEventually(work: LaneWork<void>): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#add({ run: () => this.#runWithTimeout(work, reject).then(resolve, reject) }),
    )
  }

  #add(job: Job): void {
    this.#waiting.push(job)
    this.#startNextJob()
  }

  #startNextJob(): void {
    if (this.#hungCount === this.#threads) {
      for (const { reject } of this.#waiting) reject?.(this.#timeout())
      this.#waiting = this.#waiting.filter(({ reject }) => !reject)
    }
    if (this.#running < this.#threads) void this.#waiting.shift()?.run()
  }

  async #runWithTimeout<Result>(work: LaneWork<Result>, reject: (error: Error) => void): Promise<Result> {
    let timer: Timer | undefined
    let isHung = false
    const progress = (): void => {
      if (isHung) throw this.#timeout()
      timer?.cancel()
      timer = this.#clock.after(this.#limitMs, () => {
        isHung = true
        this.#hungCount++
        reject(this.#timeout())
        this.#startNextJob()
      })
    }
    this.#running++
    try {
      progress()
      return await Promise.resolve(progress).then(work)
    } finally {
      timer?.cancel()
      this.#running--
      if (isHung) this.#hungCount--
      this.#startNextJob()
    }
  }

  #timeout(): Error {
    return new Error(`the file system did not respond within ${this.#limitMs / 1000} s. Check the mount`)
  }
}
