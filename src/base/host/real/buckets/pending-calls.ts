import { BucketError } from '../../../bucket.ts'
import type { Clock, Timer } from '../../../host.ts'

/** Tracks the pending calls of a bucket, so that `close` can reject them. */
export class PendingCalls {
  readonly #url: string
  readonly #rejects = new Set<(error: Error) => void>()
  #closed: BucketError | undefined

  constructor(url: string) {
    this.#url = url
  }

  /** @throws BucketError after `close` */
  check(): void {
    if (this.#closed) throw this.#closed
  }

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.check()
      this.#rejects.add(reject)
      work()
        .finally(() => this.#rejects.delete(reject))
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
    this.#closed ??= new BucketError(`${this.#url} is closed`)
    for (const reject of this.#rejects) reject(this.#closed)
    this.#rejects.clear()
  }
}
