import type { Clock, Timer } from '../../../host.ts'

/** Makes one file call at a time. Long work calls `progress` between them. */
export type LaneWork<Result> = (progress: () => void) => Promise<Result>

interface Job {
  run(): Promise<void>
  /** Absent if the job waits for as long as it takes. */
  readonly reject?: (error: Error) => void
}

/**
 * Reads and writes get a quarter of the thread pool each. The rest stays for the log, even if a mount hangs.
 * @param poolThreads value of `UV_THREADPOOL_SIZE`
 */
export function poolLanes(clock: Clock, poolThreads = ''): { reads: PoolLane; writes: PoolLane } {
  const threads = Math.max(Number.parseInt(poolThreads, 10) >> 2, 1)
  return { reads: new PoolLane(clock, threads, 8000), writes: new PoolLane(clock, threads, 60_000) }
}

/** A share of the thread pool. A file call cannot be cancelled, so it keeps its thread after its caller got an error. */
export class PoolLane {
  readonly #clock: Clock
  readonly #threads: number
  readonly #limitMs: number
  #waiting: Job[] = []
  #running = 0
  #hung = 0

  constructor(clock: Clock, threads: number, limitMs: number) {
    this.#clock = clock
    this.#threads = threads
    this.#limitMs = limitMs
  }

  /** Rejects if the work makes no progress within the limit, or while all threads hang. */
  run<Result>(work: LaneWork<Result>): Promise<Result> {
    return new Promise((resolve, reject) =>
      this.#add({ run: () => this.#watch(work, reject).then(resolve, reject), reject }),
    )
  }

  /** Like `run`, but waits until a mount responds again. */
  runEventually(work: LaneWork<void>): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#add({ run: () => this.#watch(work, reject).then(resolve, reject) }),
    )
  }

  #add(job: Job): void {
    this.#waiting.push(job)
    this.#advance()
  }

  #advance(): void {
    if (this.#hung === this.#threads) {
      for (const { reject } of this.#waiting) reject?.(this.#timeout())
      this.#waiting = this.#waiting.filter(({ reject }) => !reject)
    }
    if (this.#running < this.#threads) void this.#waiting.shift()?.run()
  }

  async #watch<Result>(work: LaneWork<Result>, reject: (error: Error) => void): Promise<Result> {
    let timer: Timer | undefined
    let isHung = false
    const progress = (): void => {
      if (isHung) throw this.#timeout()
      timer?.cancel()
      timer = this.#clock.after(this.#limitMs, () => {
        isHung = true
        this.#hung++
        reject(this.#timeout())
        this.#advance()
      })
    }
    this.#running++
    try {
      progress()
      return await Promise.resolve(progress).then(work)
    } finally {
      timer?.cancel()
      this.#running--
      if (isHung) this.#hung--
      this.#advance()
    }
  }

  #timeout(): Error {
    return new Error(`the file system did not respond within ${this.#limitMs / 1000} s. Check the mount`)
  }
}
