import assert from 'node:assert/strict'
import { it } from 'node:test'
import { sumBacklogs } from '../model/session-census.ts'
import { SessionsFixture } from '../test-kit/test-sessions.ts'
import { sessionMetrics } from './session-metrics.ts'

it('the metrics of sessions have backlogs and drops, and no text of a device', async (t) => {
  const f = new SessionsFixture()
  t.after(() => f.test.close())
  f.limit({ backlogCountMax: 2 })
  for (const filter of ['lamp/+', 'lamp/a']) (await f.subscriber(filter, filter)).client.end('normal')
  for (const name of ['lamp/a', 'lamp/b', 'lamp/c']) f.send(name, 'on')
  const { broker } = f.test
  const source = { broker, backlogs: sumBacklogs(broker) }
  const lines: string[] = []
  for (const { name, samples } of sessionMetrics)
    for (const sample of await samples(source))
      lines.push([name, ...Object.values(sample?.labels ?? {}), sample?.value].join(' '))
  for (const line of [
    'sessions 2',
    'backlog_bytes 6',
    'longest_backlog_messages 2',
    'dropped_total backlog 1',
  ])
    assert(lines.includes(`ternmq_mqtt_${line}`), `${line} in ${lines.join('\n')}`)
  assert.doesNotMatch(lines.join(), /lamp/)
})
