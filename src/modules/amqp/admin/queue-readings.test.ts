import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { AlertTracker } from '../../../alerts/alert-tracker.ts'
import { IgnoredAlerts } from '../../../alerts/ignored-alerts.ts'
import { messageWith, QueuesFixture } from '../../../broker/test-kit/test-queues.ts'
import { LARGEST_MAX } from '../model/queue-census.ts'
import { queueReadings } from './queue-readings.ts'

/** `check` returns the alerts that have started or ended. Five messages are a backlog. */
function watched(t: TestContext): { f: QueuesFixture; check: () => Promise<string[]> } {
  const f = new QueuesFixture()
  t.after(() => f.test.close())
  const { broker, clock } = f.test
  const rules = { afterMs: 0, ignored: new IgnoredAlerts('noConsumers:/parked.*') }
  const changes: string[] = []
  const book = new AlertTracker(broker.alerts, clock, ({ end = 'firing', kind, subject }) =>
    changes.push(`${kind} ${subject} ${end}`),
  )
  const check = async (): Promise<string[]> => {
    await f.stored()
    const reading = async (): Promise<void> => {
      for await (const readings of queueReadings(broker, 5))
        for (const each of readings) book.applyReading(each, rules)
    }
    await clock.advanceUntilSettled(reading(), 1000)
    Array.from(book.finish(rules))
    return changes.splice(0).sort()
  }
  return { f, check }
}

describe('the alerts of queues', () => {
  it('start and end with consumers and backlogs', async (t) => {
    const { check, f } = watched(t)
    f.queue('later', { ttlMs: 60_000, hasDeadLetters: true })
    for (const name of ['later', 'parked.a', 'recovered.7']) f.publish(name, 'a')
    f.publish('jobs', 'abcde')
    const odd = f.queue('c/d', {}, { space: 'a/%' })
    f.engine.publish(messageWith('a'), [odd])
    f.engine.totals.lost++
    assert.deepEqual(await check(), [
      'lostMessages broker-a firing',
      'noConsumers /jobs firing',
      'noConsumers a%2F%25/c/d firing',
      'queueBacklog /jobs firing',
      'recoveredMessages /recovered.7 firing',
    ])
    const consumer = await f.consume('jobs', 1)
    f.engine.delete(odd)
    assert.deepEqual(await check(), ['noConsumers /jobs solved', 'noConsumers a%2F%25/c/d gone'])
    consumer.grant(1)
    await f.pass(0)
    assert.deepEqual(await check(), ['queueBacklog /jobs solved'])
  })

  it('are limited in number, and stay open when longer queues appear [sweep]', async (t) => {
    const { check, f } = watched(t)
    f.publish('short', 'a')
    await check()
    for (let index = 0; index < LARGEST_MAX + 10; index++) f.publish(`long-${index}`, 'ab')
    const changes = await check()
    assert.deepEqual(
      [changes.length, changes.every((each) => each.endsWith('firing'))],
      [LARGEST_MAX - 1, true],
    )
    f.publish('recovered.7', 'a')
    assert.deepEqual(await check(), ['recoveredMessages /recovered.7 firing'])
    assert.deepEqual(await check(), [])
  })

  it('report an engine that cannot load', async (t) => {
    const { check, f } = watched(t)
    f.engine.problem = 'could not load the queues: EIO'
    assert.deepEqual(await check(), ['queuesDown broker-a firing'])
  })
})
