import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { MemoryObjects } from '#ternmq/base/host/simulated/memory-bucket.ts'
import { metricsPage } from '#ternmq/monitoring/test-kit/whole-page.ts'
import { eventually, until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

const settings = {
  tieredStoreUrl: 's3://memory',
  tieredStoreUploadIntervalMs: '100',
  mappedFileSizeCommitLog: String(1024 * 1024),
  maxMessageSize: String(512 * 1024),
  fileReservedTime: '0',
}

async function setUp(t: TestContext): Promise<{ bucket: MemoryObjects; cli: TestCli; system: TestSystem }> {
  const bucket = new MemoryObjects(new RealClock())
  const system = await TestSystem.start(t, { settings, openBucket: (_, folder) => bucket.open(folder) })
  await until(() => system.broker?.tiering?.status().role === 'owner')
  return { bucket, cli: new TestCli(system), system }
}

async function doctor(cli: TestCli): Promise<string> {
  const rows: Record<string, string>[] = JSON.parse((await cli.run('doctor', '--json')).out)
  return rows.map(({ finding, ok, what }) => `${ok} ${what}: ${finding}`).join('\n')
}

describe('tools and tiered storage (TERN_CHECK_TIER)', () => {
  it('show local and remote bytes, and no expiry after fileReservedTime', async (t) => {
    const { cli, system } = await setUp(t)
    const client = await system.client()
    await cli.run('topic', 'create', 'orders', '--queues', '1')
    await untilTopic(client, 'orders')
    const producer = client.producer({ compressBytesMin: 1_000_000 })
    const message = { topic: 'orders', body: Buffer.alloc(300 * 1024) }
    await producer.send(message)
    await cli.json('group', 'create', 'g')
    await cli.json('offset', 'reset', 'g', 'orders', '--to', 'earliest')
    const found = await doctor(cli)
    assert.match(found, /yes bucket of \S+ the broker can list, write, read and delete/)
    assert.match(found, /yes tiered storage of \S+ owner, with an upload lag/)
    assert.match(found, /backlog of group g: grows/)
    assert.doesNotMatch(found, /will expire/)
    for (let i = 0; i < 3; i++) await producer.send(message)
    await eventually(async () => {
      await cli.run('broker', 'clean-log')
      const { out } = await cli.run('topic', 'list', '--sizes')
      assert.match(out, /size +local +remote.*orders +1.2 MiB +300\S* KiB +900\S* KiB/s)
    })
    assert.match((await cli.run('topic', 'describe', 'orders')).out, /local size +300.*remote size +900/s)
    const broker = system.broker ?? assert.fail()
    const reads = t.mock.method(broker.store.tier ?? assert.fail(), 'read')
    const [group] = await cli.json<{ lag: number; lagSeconds?: number }[]>('group', 'summary')
    assert.deepEqual([group?.lag, typeof group?.lagSeconds], [4, 'number'])
    const { text: page } = await metricsPage(broker)
    assert.match(page, /^ternmq_topic_remote_bytes.*"orders".* 92\d{4}$/m)
    assert.match(page, /^rocketmq_consumer_lag_latency_milliseconds.*"orders".* [1-9]\d*$/m)
    assert.match(await doctor(cli), /backlog of group g: grows/)
    assert.equal(reads.mock.callCount(), 0)
  })

  it('report an outage, and a replica without the bucket', async (t) => {
    const { bucket, cli, system } = await setUp(t)
    await system.startSlave({ tieredStoreUrl: '' })
    bucket.fateOf = () => ({ fault: 'failed' })
    const problems = async (): Promise<string> => (await cli.run('cluster', 'problems', '--json')).out
    await eventually(async () => assert.match(await problems(), /tieredStorage.*cannot use its bucket: /s))
    const found = await doctor(cli)
    assert.match(found, /NO buckets of \S+ its replicas differ: .* has s3:.* has none/)
    assert.match(found, /NO bucket of .*\nNO tiered storage of \S+ does not work/)
    bucket.fateOf = () => undefined
    await eventually(async () => assert.doesNotMatch(await problems(), /tieredStorage/))
    for (const fault of system.log.faults.splice(0)) assert.match(fault, /tiered storage does not work/)
  })
})
