import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Client, Consumer, Producer, ReceivedMessage } from '#ternmq/client/index.ts'
import { createTestBroker, type TestBroker } from '#ternmq/testing/index.ts'
import { until } from '../harness/eventually.ts'

const topic = 'audited'
const QUEUES = 4
const MESSAGES_PER_QUEUE = 150

/** Checks received messages. Their numbers must be consecutive in each queue. */
class Audit {
  readonly #next = Array<number>(QUEUES).fill(0)
  readonly faults: string[] = []
  duplicates = 0
  /** Highest number that may be sent at this time. */
  allowed = 30

  take({ queue, text }: ReceivedMessage): void {
    const number = Number(text)
    const next = this.#next[queue.queueId] ?? 0
    if (number === next) this.#next[queue.queueId] = next + 1
    else if (number < next) this.duplicates++
    else this.faults.push(`queue ${queue.queueId}: received ${number}, expected ${next}`)
  }

  get count(): number {
    return this.#next.reduce((sum, next) => sum + next, 0)
  }

  get isDone(): boolean {
    return this.#next.every((next) => next === MESSAGES_PER_QUEUE)
  }
}

/**
 * Sends numbered messages to one queue in order, and repeats failed sends. It waits for `allowed`,
 * so that rebalances and restarts happen while messages are being sent.
 */
async function sendNumbers(producer: Producer, queueIndex: number, audit: Audit): Promise<void> {
  for (let number = 0; number < MESSAGES_PER_QUEUE; ) {
    await until(() => audit.allowed >= number, { everyMs: 1 })
    try {
      await producer.send({ topic, body: String(number) }, { queueIndex })
      number++
    } catch (error) {
      if (!(error instanceof Error && 'retriable' in error && error.retriable)) throw error
    }
  }
}

/** Advances the clock in steps of 500 ms until the condition is true. */
async function pass(broker: TestBroker, isDone: () => boolean): Promise<void> {
  const startMs = broker.nowMs
  while (!isDone()) {
    await broker.advance('500ms')
    if (broker.nowMs - startMs > 10 * 60_000)
      throw new Error(`timeout while waiting for ${isDone.toString()}`)
  }
}

function ordered(client: Client, audit: Audit): Consumer {
  const consumer = client.consumer({ group: 'auditors', topic, from: 'earliest', ordered: true })
  let count = 0
  void consumer.run(async (message) => {
    // some handlers are slow, and some fail
    if (++count % 7 === 0) await new Promise((resolve) => setImmediate(resolve))
    if (count % 50 === 0) throw new Error('not now')
    audit.take(message)
  })
  return consumer
}

describe('the SDK', () => {
  it('loses no message and keeps the order during rebalances and restarts of the broker [sweep]', async () => {
    await using broker = await createTestBroker()
    await broker.createTopic(topic, QUEUES)
    const audit = new Audit()
    const producer = (await broker.connect()).producer({ timeoutMs: 1000 })
    const sending = Promise.all(
      Array.from({ length: QUEUES }, (_, queue) => sendNumbers(producer, queue, audit)),
    )
    const [one, two, three] = [await broker.connect(), await broker.connect(), await broker.connect()]
    const first = ordered(one, audit)
    await pass(broker, () => audit.count > 50)
    const second = ordered(two, audit)
    await pass(broker, () => second.queues.length > 1)
    audit.allowed = 70
    await pass(broker, () => audit.count > 150)
    await broker.stop()
    audit.allowed = 100
    await broker.advance('5s')
    await broker.start()
    await pass(broker, () => audit.count > 300)
    await first.close()
    ordered(three, audit)
    audit.allowed = 130
    await pass(broker, () => audit.count > 450)
    audit.allowed = MESSAGES_PER_QUEUE
    await broker.stop()
    await broker.start()
    await second.close()
    await pass(broker, () => audit.isDone)
    await sending
    assert.deepEqual(audit.faults, [])
    assert.equal(audit.count, QUEUES * MESSAGES_PER_QUEUE)
    // after each change, processed messages that were not committed are delivered again
    assert.ok(audit.duplicates < audit.count, `${audit.duplicates} duplicates`)
  })
})
