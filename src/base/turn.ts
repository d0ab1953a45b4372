import type { Clock } from './host.ts'

/** Socket writes (about 10 microseconds each) that a turn always makes. Further ones can be deferred. */
const WRITES_AT_ONCE = 512
const LATE_WRITES_MS_PER_TURN = 6

/**
 * Runs callbacks at the end of a turn of the event loop, in two steps. First the work that was
 * collected as one batch (one write to the commit log, then the responses), then sending (one write
 * per socket). Callbacks added during a step run in the same turn, so a response is sent in the
 * turn in which its message was written.
 */
export class Turn {
  readonly #clock: Clock
  #work: (() => void)[] = []
  #send: (() => void)[] = []
  #isScheduled = false
  #writeCount = 0
  /** Socket writes beyond `WRITES_AT_ONCE`, in order. They may be deferred to later turns. */
  readonly #lateWrites = new Set<() => void>()
  #isWritingLate = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether callbacks of `addWork` are waiting to run. */
  get hasWork(): boolean {
    return this.#work.length > 0
  }

  /** Runs `callback` once in this turn, before anything is sent. */
  addWork(callback: () => void): void {
    this.#work.push(callback)
    this.#schedule()
  }

  /** Runs `callback` once in this turn, after its work is done. */
  addSend(callback: () => void): void {
    this.#send.push(callback)
    this.#schedule()
  }

  /** Like `addSend`, for one of many sockets. If a turn has thousands, later turns write to the rest. */
  addWrite(callback: () => void): void {
    if (++this.#writeCount <= WRITES_AT_ONCE) this.addSend(callback)
    else {
      this.#lateWrites.add(callback)
      if (!this.#isWritingLate) this.addSend(this.#writeLate)
      this.#isWritingLate = true
    }
  }

  readonly #writeLate = (): void => {
    const endMs = this.#clock.monoMs() + LATE_WRITES_MS_PER_TURN
    try {
      // Iterate over a copy: a write can add another one, which must run after the work that it causes.
      for (const write of [...this.#lateWrites]) {
        this.#lateWrites.delete(write)
        write()
        if (this.#clock.monoMs() >= endMs) break
      }
    } finally {
      this.#isWritingLate = this.#lateWrites.size > 0
      if (this.#isWritingLate) this.#clock.endOfTurn(() => this.addSend(this.#writeLate))
    }
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#clock.endOfTurn(this.#run)
  }

  readonly #run = (): void => {
    try {
      while (this.#work.length > 0 || this.#send.length > 0) {
        const isWork = this.#work.length > 0
        const batch = isWork ? this.#work : this.#send
        if (isWork) this.#work = []
        else this.#send = []
        this.#runBatch(batch)
      }
    } finally {
      this.#isScheduled = false
      this.#writeCount = 0
      if (this.#work.length > 0 || this.#send.length > 0) this.#schedule()
    }
  }

  /**
   * An exception in a callback is a bug and is thrown to the event loop. The remaining callbacks
   * run in the next turn.
   */
  #runBatch(batch: (() => void)[]): void {
    let done = 0
    try {
      for (const callback of batch) {
        done++
        callback()
      }
    } finally {
      if (done < batch.length) this.#work = batch.slice(done).concat(this.#work)
    }
  }
}
