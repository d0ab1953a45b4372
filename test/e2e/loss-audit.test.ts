import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

interface AuditRow {
  readonly producer: string
  readonly stored: number
  readonly lost: string
  readonly missing: string
  readonly duplicated: string
  readonly consumed: number
}

describe('an audit of numbered messages', () => {
  it('reports stored and consumed messages, and finds lost and duplicate ones (R22)', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const client = await system.client()
    await client.admin.createTopic({ topic: 'orders', queueCount: 2 })
    await untilTopic(client, 'orders')
    const producer = client.sequencedProducer()
    await Promise.all(Array.from({ length: 40 }, (_, i) => producer.send({ topic: 'orders', body: `m${i}` })))
    let seenCount = 0
    const consumer = client.consumer({ group: 'g', topic: 'orders', from: 'earliest' })
    void consumer.run(() => {
      seenCount++
    })
    await until(() => seenCount === 40)
    await consumer.close()
    // simulates a broker that has lost and duplicated messages
    const fakeProducer = client.producer()
    for (const mark of ['fake 1 0', 'fake 4 3', 'fake 4 3', 'fake 7 5'])
      await fakeProducer.send(
        { topic: 'orders', body: 'x', properties: { TERN_SEQUENCE: mark } },
        { queueIndex: 1 },
      )
    const audited = await cli.run('audit', 'orders', '--group', 'g', '--json')
    assert.deepEqual(
      [audited.exitCode, audited.error],
      [1, 'ternmq: acknowledged messages are lost in 1 of these rows: see the column lost\n'],
    )
    const rows: AuditRow[] = JSON.parse(audited.out)
    const own = rows.filter((row) => row.producer === producer.id)
    assert.deepEqual(
      own.map(({ consumed, duplicated, lost, missing, stored }) => [
        stored,
        consumed,
        lost + missing + duplicated,
      ]),
      [
        [20, 20, ''],
        [20, 20, ''],
      ],
    )
    const [found] = rows.filter((row) => row.producer === 'fake')
    assert.deepEqual(
      [found?.stored, found?.lost, found?.missing, found?.duplicated, found?.consumed],
      [3, '2-3,5', '6', '4', 0],
    )
  })
})
