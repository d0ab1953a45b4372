import { setTimeout as pause } from 'node:timers/promises'
import type { TestEnd } from '../../harness/test-end.ts'
import { within } from '../../harness/within.ts'
import { PATIENCE_MS } from './patience.ts'

/** Repeats steps in the background. */
export class Loops {
  readonly #running: Promise<void>[] = []
  readonly #errors: unknown[] = []
  #isStopped = false

  constructor(cleanup: TestEnd) {
    cleanup.after(() => {
      this.#isStopped = true
    })
  }

  add(restMs: number, step: () => Promise<void>): void {
    const repeat = async (): Promise<void> => {
      while (!this.#isStopped) {
        await step()
        await pause(restMs)
      }
    }
    this.#running.push(repeat().catch((error) => void this.#errors.push(error)))
  }

  /**
   * Waits for the steps that are under way.
   * @throws the first error of a step
   */
  async stop(): Promise<void> {
    this.#isStopped = true
    await within(PATIENCE_MS, Promise.all(this.#running), () => 'the last steps of the clients')
    if (this.#errors.length > 0) throw this.#errors[0]
  }
}
