import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { until } from '../harness/eventually.ts'
import type { RaftGroup } from '../harness/raft-group.ts'

/** Sends numbered messages to `orders` without a pause, and never repeats one. */
export class RaftLoad {
  readonly #group: RaftGroup
  /** The bodies by the queue offsets that their sends have returned. */
  readonly #confirmed: string[] = []
  readonly #failures: string[] = []
  readonly #senders: Promise<void>[]
  #count = 0
  #isStopped = false

  /** @param send returns the queue offset */
  constructor(t: TestContext, group: RaftGroup, send: (body: string) => Promise<number | undefined>) {
    this.#group = group
    this.#senders = Array.from({ length: 4 }, () => this.#run(send))
    t.signal.addEventListener('abort', () => this.#stop())
  }

  /** Waits until some more messages are confirmed. */
  async progress(): Promise<void> {
    const wanted = this.#confirmed.length + 20
    await until(() => this.#confirmed.length >= wanted || this.#isStopped)
    assert.deepEqual(this.#failures, [])
  }

  /** Stops, and checks that no send has failed and that each member has each message at its place. */
  async check(): Promise<void> {
    await this.progress()
    this.#stop()
    await Promise.all(this.#senders)
    assert.deepEqual(this.#failures, [])
    assert.equal(this.#confirmed.length, this.#count)
    await this.#group.expectTexts(this.#confirmed)
  }

  #stop(): void {
    this.#isStopped = true
  }

  async #run(send: (body: string) => Promise<number | undefined>): Promise<void> {
    while (!this.#isStopped) {
      const body = String(this.#count++)
      try {
        this.#confirmed[(await send(body)) ?? -1] = body
      } catch (error) {
        this.#failures.push(String(error))
        this.#stop()
      }
    }
  }
}
