import assert from 'node:assert/strict'

/** `key`: ordered. `oneway`: without an acknowledgement, so it may be lost. */
export type Way = 'key' | 'sync' | 'async' | 'oneway'

/** The numbered messages of one sender, which repeats each number until it is acknowledged. */
export class Stream {
  readonly name: string
  readonly way: Way
  readonly failures: { readonly atMs: number; readonly text: string }[] = []
  readonly #ackedMs: number[] = []
  /** By consumer: the numbers in the order of their first arrival. */
  readonly #received = new Map<string, Set<number>>()
  readonly #queues = new Set<string>()

  /** @param consumers each must receive all messages */
  constructor(name: string, way: Way, consumers: readonly string[]) {
    this.name = name
    this.way = way
    for (const consumer of consumers) this.#received.set(consumer, new Set())
  }

  get ackedCount(): number {
    return this.#ackedMs.length
  }

  /** Sends the next message once. */
  async send(attempt: (number: number) => Promise<unknown>): Promise<void> {
    try {
      await attempt(this.ackedCount)
      this.#ackedMs.push(performance.now())
    } catch (error) {
      this.failed(error)
    }
  }

  failed(error: unknown): void {
    this.failures.push({ atMs: performance.now(), text: String(error).slice(0, 300) })
  }

  /** @param queue where it is stored, if the consumer knows that */
  received(consumer: string, number: number, queue?: string): void {
    this.#received.get(consumer)?.add(number)
    if (queue !== undefined) this.#queues.add(queue)
  }

  /** Names the first acknowledged message below `count` that a consumer lacks. */
  missing(count = this.ackedCount): string | undefined {
    return this.way === 'oneway' ? undefined : this.missingIn(0, count)
  }

  /** The same for a range of numbers, and also for one-way sends. */
  missingIn(from: number, to: number): string | undefined {
    for (const [consumer, numbers] of this.#received)
      for (let number = from; number < to; number++)
        if (!numbers.has(number)) return `${consumer} lacks message ${number} of ${this.name}`
    return undefined
  }

  /** The longest time without an acknowledgement since then. */
  gapMs(sinceMs: number): number {
    const times = [sinceMs, ...this.#ackedMs.filter((atMs) => atMs > sinceMs), performance.now()]
    return Math.max(...times.slice(1).map((atMs, index) => atMs - (times[index] ?? 0)))
  }

  /** @throws AssertionError if the key has had several queues, or one of these consumers got it out of order */
  checkOrder(ordered: readonly string[]): void {
    assert.ok(this.#queues.size <= 1, `${this.name} has moved: ${[...this.#queues].join(', ')}`)
    for (const consumer of ordered) {
      const numbers = [...(this.#received.get(consumer) ?? [])]
      const at = numbers.findIndex((number, index) => number !== index)
      assert.equal(at, -1, `${consumer} got ${this.name} in the order ${numbers.slice(at, at + 5)}`)
    }
  }
}
