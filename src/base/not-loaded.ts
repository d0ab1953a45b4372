import { MqError } from './errors.ts'

/** A read that needs more pieces than the cache holds would never end. */
export const LOADS_MAX = 256

/** Thrown by a synchronous read of records that only the bucket has. They are being loaded. */
export class NotLoaded extends MqError {
  /** Resolves when the read can be repeated, or with the error of the bucket. */
  readonly loaded: Promise<{ readonly error: unknown } | undefined>
  /** If the catcher clears it at once, nothing is loaded. */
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
 * Repeats work until its records are loaded. It must change nothing before its last read.
 * @returns a promise only if it has to wait. That rejects with MqError busy if the bucket fails
 */
export function whenLoaded<Result>(work: () => Result, loadsLeft = LOADS_MAX): Result | Promise<Result> {
  try {
    return work()
  } catch (error) {
    if (!(error instanceof NotLoaded) || loadsLeft === 0) throw error
    return error.loaded.then((failure) =>
      failure ? Promise.reject(failure.error) : whenLoaded(work, loadsLeft - 1),
    )
  }
}

/** For work that must not depend on the bucket. @returns undefined instead of making a request */
export function unlessRemote<Result>(work: () => Result): Result | undefined {
  try {
    return work()
  } catch (error) {
    if (!(error instanceof NotLoaded)) throw error
    error.isWanted = false
    return undefined
  }
}
