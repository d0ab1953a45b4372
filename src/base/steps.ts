import { MqError } from './errors.ts'
import type { Clock } from './host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from './work-slices.ts'

/**
 * Long synchronous work as a generator, which yields wherever it may be paused or cancelled. Tools run it with
 * `runToEnd`, servers with a `StepRunner`.
 */
export type Steps<Result = void> = Generator<void, Result, void>

/** Steps that yield the sizes of their reads, so that the scrubber can limit their rate. */
export type ReadSteps<Result = void> = Generator<{ bytes: number }, Result, void>

/** Runs a generator to its end without pausing, and ignores the yielded values. */
export function runToEnd<Result>(steps: Generator<unknown, Result, void>): Result {
  for (;;) {
    const next = steps.next()
    if (next.done) return next.value
  }
}

/** List items to process between two yields, if each takes some microseconds. */
export const ITEMS_PER_STEP = 16

/** Calls `visit` for each item, and yields after every `ITEMS_PER_STEP` items. */
export function* forEachInSteps<Item>(items: Iterable<Item>, visit: (item: Item) => void): Steps {
  let count = 0
  for (const item of items) {
    visit(item)
    if (++count % ITEMS_PER_STEP === 0) yield
  }
}

/** Converts each item, and yields after every `ITEMS_PER_STEP` items. */
export function* mapInSteps<Item, Result>(
  items: Iterable<Item>,
  convert: (item: Item) => Result,
): Steps<Result[]> {
  const results: Result[] = []
  for (const item of items) if (results.push(convert(item)) % ITEMS_PER_STEP === 0) yield
  return results
}

/** Calls `visit` with chunks of the list, and yields between the chunks. */
export function* forChunksInSteps<Item>(items: readonly Item[], visit: (part: Item[]) => void): Steps {
  for (let at = 0; at < items.length; at += ITEMS_PER_STEP) {
    if (at > 0) yield
    visit(items.slice(at, at + ITEMS_PER_STEP))
  }
}

/** Runs generator jobs in time slices, one job at a time, until it is stopped. */
export class StepRunner {
  readonly #slices: WorkSlices
  #running: Steps<unknown> | undefined
  #isStopped = false

  constructor(clock: Clock) {
    this.#slices = new WorkSlices(clock, Number.POSITIVE_INFINITY)
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** @throws MqError shuttingDown after `stop`; the error of a step */
  async run<Result>(steps: Steps<Result>): Promise<Result> {
    this.#running = steps
    try {
      while (!this.#isStopped) {
        const next = steps.next()
        if (next.done) return next.value
        if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
      }
    } finally {
      this.#running = undefined
    }
    throw new MqError('shuttingDown', 'stopped before the work was complete')
  }

  /** Like `run`, for a background job that nobody awaits. Does nothing while another job runs. */
  begin(steps: Steps, onFailed: (error: unknown) => void): void {
    if (this.isRunning) return
    this.run(steps).catch((error) => {
      if (!this.#isStopped) onFailed(error)
    })
  }

  /** Cancels the current job and refuses later ones. The job's `finally` blocks have run when this returns. */
  stop(): void {
    this.#isStopped = true
    this.#running?.return(undefined)
  }
}

/** Maximum steps of a job per time slice, even if the clock stands still. */
const JOB_STEPS_PER_SLICE = 256

/** Runs any number of generator jobs concurrently, in time slices. Each starts at once; most need one slice. */
export class StepJobs {
  readonly #clock: Clock
  readonly #unfinishedJobs = new Set<Steps>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Runs a job, which must not throw. @returns a promise only if it needs several turns */
  run(steps: Steps): Promise<void> | undefined {
    const slices = new WorkSlices(this.#clock, JOB_STEPS_PER_SLICE * STEPS_PER_CLOCK_READ)
    return endsInSlice(steps, slices) ? undefined : this.#continue(steps, slices)
  }

  /** Runs all unfinished jobs to their end now. */
  finish(): void {
    for (const steps of this.#unfinishedJobs) runToEnd(steps)
  }

  /** Cancels all unfinished jobs. */
  cancel(): void {
    for (const steps of this.#unfinishedJobs) steps.return()
  }

  async #continue(steps: Steps, slices: WorkSlices): Promise<void> {
    this.#unfinishedJobs.add(steps)
    do await slices.pause()
    while (!endsInSlice(steps, slices))
    this.#unfinishedJobs.delete(steps)
  }
}

function endsInSlice(steps: Steps, slices: WorkSlices): boolean {
  while (!steps.next().done) if (slices.isDue(STEPS_PER_CLOCK_READ)) return false
  return true
}
