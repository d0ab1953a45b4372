import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { type Half, TestTransactions } from '../../test-kit/test-transactions.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import type { EndRequest } from './half-messages.ts'

/** Decision of the application about a transaction. It never changes. */
type Decision = EndRequest['ending'] | 'UNKNOWN'

type Step =
  | { readonly do: 'prepare'; readonly decision: Decision; readonly delayed: boolean }
  /** The producer requests its decision or, because of a bug, the opposite. */
  | { readonly do: 'end'; readonly of: number; readonly isOpposite: boolean }
  | { readonly do: 'respondToChecks' }
  | { readonly do: 'wait'; readonly ms: number }
  | { readonly do: 'clutter' }

interface Transaction {
  readonly body: string
  readonly decision: Decision
  readonly half: Half
  /** The request that the broker has confirmed. */
  ended: EndRequest['ending'] | undefined
}

const ROUND_MS = 4000
const SETTINGS = { transactionTimeOut: 3000, transactionCheckInterval: ROUND_MS, transactionCheckMax: 2 }

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('prepare' as const),
      decision: fc.constantFrom<Decision[]>('COMMITTED', 'ROLLED_BACK', 'UNKNOWN'),
      delayed: fc.boolean(),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('end' as const),
      of: fc.nat(7),
      isOpposite: fc.boolean(),
    }),
  },
  { weight: 2, arbitrary: fc.constant({ do: 'respondToChecks' } as const) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.nat(2 * ROUND_MS) }) },
  { weight: 1, arbitrary: fc.constant({ do: 'clutter' } as const) },
)

const OPPOSITE = { COMMITTED: 'ROLLED_BACK', ROLLED_BACK: 'COMMITTED' } as const

/** Producers and their broker, which crashes at some disk operation and is restarted. */
class CrashRun {
  tx = TestTransactions.open({ settings: SETTINGS })
  readonly #transactions: Transaction[] = []
  #sentCount = 0
  #respondedCount = 0

  /** Runs the steps. After a crash, it continues with the content of the disk. */
  async run(steps: readonly Step[], crashAfterOps: number | undefined): Promise<void> {
    if (crashAfterOps !== undefined) this.tx.disk.crashAt(this.tx.disk.opCount + crashAfterOps)
    for (const each of steps) {
      await this.#lively(() => this.#step(each))
      if (this.tx.disk.hasCrashed) this.#revive()
    }
    this.#revive()
  }

  /** Lets producers respond to checks until every transaction has ended, then compares what consumers received. */
  async settle(): Promise<void> {
    for (let round = 0; round < SETTINGS.transactionCheckMax + 3; round++) {
      await this.tx.rounds(1)
      await this.#respondToChecks()
    }
    assert.equal(this.tx.test.broker.feature(rocketmqModel).transactions.count, 0, 'no transaction is open')
    const seen = await this.tx.bodies()
    const parked = await this.tx.parked()
    for (const { body, decision, ended } of this.#transactions) {
      const times = seen.filter((other) => other === body).length
      const text = `${body}, decided ${decision}, confirmed ${ended}: delivered ${times} times`
      if (ended === 'COMMITTED') assert.equal(times, 1, text)
      else if (ended === 'ROLLED_BACK') assert.equal(times, 0, text)
      else assert.ok(times <= 1, text)
      const isParked = parked.includes(body)
      assert.ok(!(isParked && (times > 0 || ended !== undefined)), `${text}, and parked`)
    }
  }

  async #step(each: Step): Promise<void> {
    switch (each.do) {
      case 'prepare': {
        const body = `m${this.#sentCount++}`
        const half = await this.tx.prepare(body, each.delayed ? { DELAY: '1' } : {})
        // if the broker crashed before it stored the message, the producer has no response and no
        // transaction
        if (!this.tx.disk.hasCrashed)
          this.#transactions.push({ body, decision: each.decision, half, ended: undefined })
        return
      }
      case 'end': {
        const transaction = this.#transactions[each.of]
        if (!transaction || transaction.decision === 'UNKNOWN') return
        const { decision, half } = transaction
        await this.#end(transaction, half, each.isOpposite ? OPPOSITE[decision] : decision)
        return
      }
      case 'respondToChecks':
        await this.#respondToChecks()
        return
      case 'wait':
        await this.tx.test.clock.advance(each.ms)
        return
      case 'clutter':
        await this.tx.test.send({ topic: 'orders', body: 'x'.repeat(1500) })
    }
  }

  async #respondToChecks(): Promise<void> {
    for (; this.#respondedCount < this.tx.checks.length; this.#respondedCount++) {
      const asked = this.tx.checks[this.#respondedCount]?.message
      const transaction = this.#transactions.find(({ body }) => body === asked?.body.toString())
      if (!transaction || transaction.decision === 'UNKNOWN') continue
      // even if it has ended since the check
      await this.#end(transaction, this.tx.checked(this.#respondedCount), transaction.decision)
    }
  }

  async #end(transaction: Transaction, half: Half, ending: EndRequest['ending']): Promise<void> {
    // there is no response if the broker crashes
    let response: Awaited<ReturnType<TestTransactions['request']>> | undefined
    let failure: unknown
    this.tx.request(half, ending).then(
      (given) => {
        response = given
      },
      (error) => {
        failure = error
      },
    )
    await this.tx.test.clock.settle()
    if (failure) throw failure
    if (response !== 'ok') return
    assert.ok(
      transaction.ended === undefined || transaction.ended === ending,
      `${transaction.body} ended twice`,
    )
    transaction.ended = ending
  }

  async #lively(step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      if (!this.tx.disk.hasCrashed) throw error
    }
  }

  #revive(): void {
    this.tx = this.tx.killed()
    this.#respondedCount = 0
  }
}

/** A sequence with everything that can happen to a transaction. */
const STORY: readonly Step[] = [
  { do: 'prepare', decision: 'COMMITTED', delayed: false },
  { do: 'prepare', decision: 'ROLLED_BACK', delayed: false },
  { do: 'end', of: 0, isOpposite: false },
  { do: 'end', of: 0, isOpposite: true },
  { do: 'end', of: 1, isOpposite: false },
  { do: 'end', of: 1, isOpposite: true },
  { do: 'prepare', decision: 'COMMITTED', delayed: true },
  { do: 'prepare', decision: 'ROLLED_BACK', delayed: false },
  { do: 'prepare', decision: 'UNKNOWN', delayed: false },
  { do: 'clutter' },
  { do: 'wait', ms: ROUND_MS },
  { do: 'respondToChecks' },
  { do: 'end', of: 2, isOpposite: false },
  { do: 'wait', ms: 2 * ROUND_MS },
  { do: 'respondToChecks' },
  { do: 'wait', ms: 2 * ROUND_MS },
]

describe('transactions of a broker that crashes', () => {
  it('end once, wherever in their sequence the broker is killed [sweep]', async () => {
    const whole = new CrashRun()
    const before = whole.tx.disk.opCount
    const writes: number[] = []
    // the result of a kill depends only on the writes of the log and the tables
    whole.tx.disk.fail(({ index, kind, path }) => {
      if (kind === 'write' && /commitlog|config|journal/.test(path)) writes.push(index - before)
      return false
    }, 'EIO')
    await whole.run(STORY, undefined)
    await whole.settle()
    assert.ok(writes.length > 30, `${writes.length} writes`)
    for (const crashAfterOps of writes) {
      const run = new CrashRun()
      await run.run(STORY, crashAfterOps)
      await run.settle()
    }
  })

  it('end once, whatever producers request and whenever the broker is killed [sweep]', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(step, { minLength: 4, maxLength: 24 }),
        fc.nat(80),
        async (steps, crashAfterOps) => {
          const run = new CrashRun()
          await run.run(steps, crashAfterOps)
          await run.settle()
        },
      ),
      { numRuns: 60 },
    )
  })
})
