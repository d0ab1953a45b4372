import { BucketError } from '../../../bucket.ts'
import type { Clock, Timer } from '../../../host.ts'

/** Tracks the pending calls of a bucket, so that `close` can reject them. */
export class PendingCalls {
  readonly #url: string
  readonly #rejectCallbacks = new Set<(error: Error) => void>()
  #closedError: BucketError | undefined

  constructor(url: string) {
    this.#url = url
  }

  /** @throws BucketError after `close` */
  check(): void {
    if (this.#closedError) throw this.#closedError
  }

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.check()
      this.#rejectCallbacks.add(reject)
      work()
        .finally(() => this.#rejectCallbacks.delete(reject))
        .then(resolve, reject)
    })
  }

  pause(clock: Clock, delayMs: number): Promise<void> {
    let timer: Timer | undefined
    const wait = (resolve: () => void): void => {
      timer = clock.after(delayMs, resolve)
    }
    return this.run(() => new Promise<void>(wait)).finally(() => timer?.cancel())
  }

  close(): void {
    this.#closedError ??= new BucketError(`${this.#url} is closed`)
    for (const reject of this.#rejectCallbacks) reject(this.#closedError)
    this.#rejectCallbacks.clear()
  }
}
