import { MqError } from './errors.ts'

/** Maximum bucket loads for one read. Without it, a read that needs more than the cache holds would never end. */
export const LOADS_MAX = 256

/** Thrown by a synchronous read of records that are only in the bucket (tiered storage). Starts loading them. */
export class NotLoadedError extends MqError {
  /** Resolves when the read can be repeated, or with the error of the bucket. */
  readonly loaded: Promise<{ readonly error: unknown } | undefined>
  /** Whether to load the records. Code that catches the error can clear this synchronously to prevent the load. */
  isWanted = true

  constructor(load: () => Promise<unknown>) {
    super('busy', 'the message is being loaded from the bucket; try again')
    this.loaded = Promise.resolve()
      .then(() => this.isWanted && load())
      .then(
        () => undefined,
        (error) => ({ error }),
      )
  }
}

/**
 * Retries `work` until its records are loaded from the bucket. It must change nothing before its last read.
 * @returns a promise only if it has to wait. That rejects with MqError busy if the bucket fails
 */
export function whenLoaded<Result>(work: () => Result, loadsLeft = LOADS_MAX): Result | Promise<Result> {
  try {
    return work()
  } catch (error) {
    if (!(error instanceof NotLoadedError) || loadsLeft === 0) throw error
    return error.loaded.then((failure) =>
      failure ? Promise.reject(failure.error) : whenLoaded(work, loadsLeft - 1),
    )
  }
}

/** Runs `work` on local records only. @returns undefined if it would need a request to the bucket */
export function unlessRemote<Result>(work: () => Result): Result | undefined {
  try {
    return work()
  } catch (error) {
    if (!(error instanceof NotLoadedError)) throw error
    error.isWanted = false
    return undefined
  }
}
