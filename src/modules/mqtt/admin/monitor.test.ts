import assert from 'node:assert/strict'
import { it } from 'node:test'
import { AlertTracker } from '../../../alerts/alert-tracker.ts'
import { IgnoredAlerts } from '../../../alerts/ignored-alerts.ts'
import { SessionsFixture } from '../test-kit/test-sessions.ts'
import { mqttMonitor } from './monitor.ts'

it('the alert of dropped messages ends 15 minutes after the last one', async (t) => {
  const f = new SessionsFixture()
  t.after(() => f.test.close())
  const { broker, clock } = f.test
  const rules = { afterMs: 0, ignored: new IgnoredAlerts('') }
  const changes: string[] = []
  const book = new AlertTracker(broker.alerts, clock, ({ end = 'firing', kind, subject }) =>
    changes.push(`${kind} ${subject} ${end}`),
  )
  const check = async (): Promise<string[]> => {
    await f.stored()
    for await (const readings of broker.feature(mqttMonitor).alertReadings?.({ alertBacklogMessages: 5 }) ??
      [])
      for (const each of readings) book.applyReading(each, rules)
    Array.from(book.finish(rules))
    return changes.splice(0)
  }
  f.limit({ backlogCountMax: 1 })
  await f.subscriber('lamp', 'set')
  f.send('set', 'on')
  assert.deepEqual(await check(), [])
  f.send('set', 'off')
  assert.deepEqual(await check(), ['droppedMessages broker-a firing'])
  await f.pass(16 * 60_000)
  assert.deepEqual(await check(), ['droppedMessages broker-a solved'])
})
