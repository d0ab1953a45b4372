import assert from 'node:assert/strict'
import type { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Broker } from '../broker.ts'
import type { Queue } from '../queues/model/queue.ts'
import { messageWith, textOf } from './test-queues.ts'

/** Fills the queue `idle` between messages that are removed at once, and checks it at any broker. */
export class TestBacklog {
  readonly kept: string[] = []

  /** Each round keeps one message, and drops one. */
  async add(
    broker: Broker,
    clock: VirtualClock,
    rounds: number,
    bytes = { kept: 100, dropped: 8000 },
  ): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      const body = `kept ${this.kept.length}.`.padEnd(bytes.kept)
      this.kept.push(body)
      publishTo(broker, ['idle', 'busy'], body)
      if (bytes.dropped > 0) publishTo(broker, ['busy'], 'x'.repeat(bytes.dropped))
      broker.queues.purge(queueAt(broker, 'busy'))
      await clock.advance(20)
    }
  }

  async check({ queues }: Broker, clock: VirtualClock): Promise<void> {
    assert.ok(await clock.advanceUntil(() => queues.isLoaded, 30_000), queues.problem)
    const queue = queues.find('/', 'idle') ?? assert.fail('the queue is lost')
    const browsing = queues.browse(queue, { skip: 0, countMax: 1e9, bytesMax: 1e9 })
    const found = await clock.advanceUntilSettled(browsing, 30_000)
    assert.deepEqual(
      found.map(({ message }) => textOf(message)),
      this.kept,
    )
  }
}

/** Creates the queue if it is missing. */
export function queueAt({ queues }: Broker, name: string): Queue {
  return queues.create(name, { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' })
}

export function publishTo(broker: Broker, names: readonly string[], body: string): void {
  broker.queues.publish(
    messageWith(body),
    names.map((name) => queueAt(broker, name)),
  )
}
