import { MqError } from './errors.ts'
import type { Clock } from './host.ts'
import { STEPS_PER_READING, WorkSlices } from './work-slices.ts'

/**
 * Long synchronous work that yields wherever it may be paused or given up. Tools run it with `runToEnd`,
 * servers with a `StepRunner`.
 */
export type Steps<Result = void> = Generator<void, Result, void>

/** Steps that yield the sizes of their reads, so that the scrubber can limit their rate. */
export type ReadSteps<Result = void> = Generator<{ bytes: number }, Result, void>

/** Ignores what the steps yield, such as their weights. */
export function runToEnd<Result>(steps: Generator<unknown, Result, void>): Result {
  for (;;) {
    const next = steps.next()
    if (next.done) return next.value
  }
}

/** Items of a list that are one step, if each takes some microseconds. */
export const ITEMS_PER_STEP = 16

/** Visits each item. A short list needs no step. */
export function* forEachInSteps<Item>(items: Iterable<Item>, visit: (item: Item) => void): Steps {
  let count = 0
  for (const item of items) {
    visit(item)
    if (++count % ITEMS_PER_STEP === 0) yield
  }
}

/** Converts each item. A short list needs no step. */
export function* mapInSteps<Item, Result>(
  items: Iterable<Item>,
  convert: (item: Item) => Result,
): Steps<Result[]> {
  const results: Result[] = []
  for (const item of items) if (results.push(convert(item)) % ITEMS_PER_STEP === 0) yield
  return results
}

/** Passes on the items in parts, each of which is a step. */
export function* forPartsInSteps<Item>(items: readonly Item[], visit: (part: Item[]) => void): Steps {
  for (let at = 0; at < items.length; at += ITEMS_PER_STEP) {
    if (at > 0) yield
    visit(items.slice(at, at + ITEMS_PER_STEP))
  }
}

/** Runs steps in slices, one job at a time, until it is stopped. */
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
        if (this.#slices.isDue(STEPS_PER_READING)) await this.#slices.pause()
      }
    } finally {
      this.#running = undefined
    }
    throw new MqError('shuttingDown', 'stopped before the work was complete')
  }

  /** Like `run`, for a job that nobody waits for. Does nothing while another one runs. */
  begin(steps: Steps, onFailed: (error: unknown) => void): void {
    if (this.isRunning) return
    this.run(steps).catch((error) => {
      if (!this.#isStopped) onFailed(error)
    })
  }

  /** Gives up the present job and refuses later ones. Its `finally` blocks have run when this returns. */
  stop(): void {
    this.#isStopped = true
    this.#running?.return(undefined)
  }
}

/** A slice of a job has at most so many steps, also if the clock stands still. */
const JOB_STEPS_PER_SLICE = 256

/** Runs any number of jobs side by side, in slices. Each begins at once, and most end there. */
export class StepJobs {
  readonly #clock: Clock
  readonly #open = new Set<Steps>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The steps must not throw. @returns a promise only if they need several turns */
  run(steps: Steps): Promise<void> | undefined {
    const slices = new WorkSlices(this.#clock, JOB_STEPS_PER_SLICE * STEPS_PER_READING)
    return endsInSlice(steps, slices) ? undefined : this.#continue(steps, slices)
  }

  /** Runs the open jobs to their end now. */
  finish(): void {
    for (const steps of this.#open) runToEnd(steps)
  }

  /** Gives up the open jobs. */
  cancel(): void {
    for (const steps of this.#open) steps.return()
  }

  async #continue(steps: Steps, slices: WorkSlices): Promise<void> {
    this.#open.add(steps)
    do await slices.pause()
    while (!endsInSlice(steps, slices))
    this.#open.delete(steps)
  }
}

function endsInSlice(steps: Steps, slices: WorkSlices): boolean {
  while (!steps.next().done) if (slices.isDue(STEPS_PER_READING)) return false
  return true
}
