import assert from 'node:assert/strict'
import { it } from 'node:test'
import { asOlderSettings } from '#ternmq/broker/test-kit/older-settings.ts'
import { putRecord, queueOf } from '#ternmq/broker/test-kit/test-retention.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

it('commands set, show and adopt the retention of topics', async (t) => {
  const test = await TestSystem.start(t)
  const [cli, broker] = [new TestCli(test), test.broker ?? assert.fail()]
  const outOf = async (line: string): Promise<string> => (await cli.run(...line.split(' '))).out
  await cli.json('topic', 'create', 'orders', '--retention', '30d', '--retention-size', '1GiB')
  await assert.rejects(cli.json('topic', 'create', 'orders', '--retention', '30'), /such as 12h or 30d/)
  putRecord(broker, queueOf(broker, 'orders'), { key: undefined, value: 'v' })
  await until(async () => /orders +[1-9]\d+ B +30 d, 1 GiB\/queue/.test(await outOf('topic list --sizes')))
  assert.match(await outOf('topic describe orders'), /retention +30 d, 1 GiB\/queue/)

  asOlderSettings(broker)
  assert.match(await outOf('topic summary'), / offsets .*3 d \(broker\)/s)
  await cli.json('topic', 'create', 'orders', '--retention', '30d')
  assert.match(await outOf('doctor --read-only'), /adopts them: orders \(retention.bytes=\d+\)/)
  const ofOlderTool = { code: RequestCode.TERN_RAISE_FEATURE_LEVEL, extFields: { level: '5' } }
  const { admin } = await test.client()
  await assert.rejects(
    admin.ask(`127.0.0.1:${test.brokerAddress.port}`, ofOlderTool),
    /their messages: orders/,
  )
  assert.match(await outOf('cluster upgrade --dry-run'), /orders on .*1 GiB\/queue; deletes 0 messages/)
  assert.equal(broker.store.features.state.level, 1)
  await cli.json('cluster', 'upgrade', '--yes')
  assert.equal(broker.policies.of('orders').retentionBytes, 2 ** 30)

  for (const [entry, hours] of [
    ['attributes: { reserve.time: 2 }', 2],
    ['kafka: { retention.ms: 3600000 }', 1],
    ['attributes: { reserve.time: 3 }, kafka: { retention.ms: 5 }', 3],
    ['attributes: { reserve.time: 3 }, kafka: { retention.ms: 14400000 }', 4],
  ] as const) {
    cli.files.set('cluster.yaml', `topics: { orders: { ${entry} } }`)
    await cli.json('apply', 'cluster.yaml')
    assert.equal(broker.policies.of('orders').retentionMs, hours * 3_600_000, entry)
    assert.match(await outOf('apply cluster.yaml'), /No differences/, entry)
  }
})
