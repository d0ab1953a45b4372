import { MqError } from './errors.ts'
import type { Clock } from './host.ts'
import type { Peer } from './peer.ts'
import type { Steps } from './steps.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from './work-slices.ts'

/** A request body up to this size is parsed in one step. */
export const SMALL_BODY_BYTES = 16 * 1024

/** A request with a small body runs this many steps before it can be paused. Ordinary requests have fewer. */
const STEPS_AT_ONCE = 64

const STEPS_PER_SLICE = 1024

/** The parts of a request that decide how its steps run. */
export interface LongRequest {
  readonly peer: Peer
  readonly body: Buffer
}

/**
 * Runs request handlers that can take long. Most end at once. The others continue in time slices, even if their
 * connection is lost, and its later requests wait.
 */
export class LongRequests {
  readonly #clock: Clock
  /**
   * The last running request of each body size class. Parsing takes much memory, so large requests of one class run one
   * at a time. Smaller ones do not wait for them.
   */
  readonly #lastBySize = new Map<number, Promise<void>>()
  #isStopped = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * @returns a promise only if the work needs several turns
   * @throws MqError busy after `stop`; the error of a step
   */
  run<Result>({ body, peer }: LongRequest, steps: Steps<Result>): Result | Promise<Awaited<Result>> {
    this.#checkRunning()
    const size = sizeClassOf(body)
    const before = this.#lastBySize.get(size)
    const slices = new WorkSlices(this.#clock, STEPS_PER_SLICE * STEPS_PER_CLOCK_READ)
    for (let free = size === 0 ? STEPS_AT_ONCE : 0; !before; free--) {
      const next = steps.next()
      if (next.done) return next.value
      if (free <= 0 && slices.isDue(STEPS_PER_CLOCK_READ)) break
    }
    const work = this.#continue(steps, slices, before)
    if (size > 0) this.#setLastOfSize(size, work)
    return peer.exclusive?.(work) ?? work
  }

  /** Stops all requests before their next step. */
  stop(): void {
    this.#isStopped = true
  }

  async #continue<Result>(
    steps: Steps<Result>,
    slices: WorkSlices,
    before: Promise<void> | undefined,
  ): Promise<Awaited<Result>> {
    await before
    for (;;) {
      await slices.pause()
      this.#checkRunning()
      do {
        const next = steps.next()
        if (next.done) return await next.value
      } while (!slices.isDue(STEPS_PER_CLOCK_READ))
    }
  }

  #setLastOfSize(size: number, work: Promise<unknown>): void {
    const forget = (): void => {
      if (this.#lastBySize.get(size) === ended) this.#lastBySize.delete(size)
    }
    const ended = work.then(forget, forget)
    this.#lastBySize.set(size, ended)
  }

  #checkRunning(): void {
    if (this.#isStopped)
      throw new MqError('busy', 'the broker stopped before the request was complete: send it again')
  }
}

/** Returns a body's size class: 0 for a small body, and one more for each factor of four. */
function sizeClassOf({ length }: Buffer): number {
  return length <= SMALL_BODY_BYTES ? 0 : Math.ceil(Math.log2(length / SMALL_BODY_BYTES) / 2)
}
