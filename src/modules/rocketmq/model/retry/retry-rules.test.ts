import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { DelayLevels } from '../../../../store/consume-queue/delay-levels.ts'
import { decideRetry } from './retry-rules.ts'

const levels = new DelayLevels()

/** A message that the group has received, or will receive at `dueMs`. */
interface Delivery {
  readonly message: number
  readonly reconsumeTimes: number
  readonly dueMs: number
}

const step = fc.oneof(
  { weight: 1, arbitrary: fc.constant({ do: 'send' as const }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.nat(3_600_000) }) },
  {
    weight: 5,
    arbitrary: fc.record({
      do: fc.constant('sendBack' as const),
      which: fc.nat(20),
      delayLevel: fc.constantFrom(0, 0, 0, 0, 1, 5, 18, 99, -1),
      // the broker may crash before the copy is in the log, or before it has sent the response
      fate: fc.constantFrom(
        'answered' as const,
        'answered' as const,
        'notStored' as const,
        'noResponse' as const,
      ),
    }),
  },
)

type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

/** A group that sends back all its messages, and repeats requests without a response. */
class GroupRun {
  readonly #max: number
  #nowMs = 0
  #sentCount = 0
  #waiting: Delivery[] = []
  readonly #dead: Delivery[] = []
  /** By message and number of retries: requests, requests that stored a copy, and requests with a response. */
  readonly #requests = new Map<string, { tried: number; copies: number; responses: number }>()

  constructor(max: number) {
    this.#max = max
  }

  run(steps: readonly Step[]): void {
    for (const each of steps) this.#step(each)
    // a group that always fails ends with only dead letters
    for (let rounds = 0; this.#waiting.length > 0; rounds++) {
      assert.ok(rounds < 10_000, 'the retries come to an end')
      this.#nowMs = Math.max(this.#nowMs, ...this.#waiting.map(({ dueMs }) => dueMs))
      this.#sendBack(0, 0, 'answered')
    }
    for (const { tried, copies, responses } of this.#requests.values())
      assert.ok(
        responses <= copies && copies <= tried,
        `${tried} requests, ${copies} copies, ${responses} responses`,
      )
    for (let message = 0; message < this.#sentCount; message++)
      assert.ok(
        this.#dead.some((each) => each.message === message),
        `message ${message} is a dead letter`,
      )
  }

  #step(each: Step): void {
    if (each.do === 'send')
      this.#waiting.push({ message: this.#sentCount++, reconsumeTimes: 0, dueMs: this.#nowMs })
    else if (each.do === 'wait') this.#nowMs += each.ms
    else this.#sendBack(each.which, each.delayLevel, each.fate)
  }

  #sendBack(which: number, delayLevel: number, fate: 'answered' | 'notStored' | 'noResponse'): void {
    const due = this.#waiting.filter(({ dueMs }) => dueMs <= this.#nowMs)
    const delivery = due[which % Math.max(due.length, 1)]
    if (!delivery) return
    const key = `${delivery.message} ${delivery.reconsumeTimes}`
    const requests = this.#requests.get(key) ?? { tried: 0, copies: 0, responses: 0 }
    this.#requests.set(key, requests)
    requests.tried++
    if (fate === 'notStored') return
    requests.copies++
    this.#store(delivery, delayLevel)
    if (fate === 'noResponse') return
    requests.responses++
    this.#waiting = this.#waiting.filter((each) => each !== delivery)
  }

  #store({ message, reconsumeTimes }: Delivery, delayLevel: number): void {
    const decision = decideRetry({ reconsumeTimes, reconsumeTimesMax: this.#max, delayLevel })
    assert.equal(decision.reconsumeTimes, reconsumeTimes + 1, 'each request adds one retry')
    const isLast = reconsumeTimes === this.#max
    assert.equal(
      decision.isDead,
      isLast || delayLevel === -1,
      'becomes a dead letter after the last retry, or by request',
    )
    if (decision.isDead) {
      this.#dead.push({ message, reconsumeTimes: decision.reconsumeTimes, dueMs: 0 })
      return
    }
    assert.ok(decision.reconsumeTimes <= this.#max)
    const delayMs = levels.delayMs(decision.level)
    // 10 s, 30 s, 1 m, 2 m ... 2 h, unless the group requests a level
    if (delayLevel === 0) assert.equal(delayMs, levels.delayMs(Math.min(3 + reconsumeTimes, 18)))
    else assert.equal(delayMs, levels.delayMs(Math.min(delayLevel, 18)))
    this.#waiting.push({
      message,
      reconsumeTimes: decision.reconsumeTimes,
      dueMs: this.#nowMs + delayMs,
    })
  }
}

describe('decideRetry', () => {
  it('counts retries, increases their delay, and ends with a dead letter, also when the broker crashes', () => {
    fc.assert(
      fc.property(fc.nat(5), fc.array(step, { maxLength: 30 }), (max, steps) => new GroupRun(max).run(steps)),
      { numRuns: 10_000 },
    )
  })
})
