import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClientError, Reject } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { FastClock } from './fast-clock.ts'

type Row = Record<string, unknown>

const BODIES = ['m0', 'm1', 'm2', 'm3']

/** Four messages in `orders`, which are dead letters of `billing` too. */
async function setUp(t: Parameters<typeof TestSystem.start>[0]) {
  const system = await TestSystem.start(t)
  const [cli, client] = [new TestCli(system), await system.client()]
  await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
  for (const body of BODIES) await client.producer().send({ topic: 'orders', body })
  const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' })
  void consumer.run(() => Promise.reject(new Reject('no')))
  const stored = (topic: string): number =>
    (system.broker?.topics.get(topic)?.queues.queues ?? []).reduce(
      (sum, queue) => sum + (queue?.maxOffset ?? 0),
      0,
    )
  await until(() => stored('%DLQ%billing') === BODIES.length)
  await consumer.close()
  await untilTopic(client, '%DLQ%billing')
  return { cli, stored, system }
}

describe('long commands', () => {
  it('continue at the next leader, which keeps the time of its start [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const producer = (await group.topic()).producer()
    for (const body of BODIES) await producer.send({ topic: 'orders', body })
    await group.cli.json('group', 'create', 'audit')
    const starts = async (): Promise<Map<unknown, unknown>> =>
      new Map((await group.cli.json<Row[]>('broker', 'summary')).map((row) => [row.address, row.startedMs]))
    const before = await starts()
    const [tailing, rescuing] = [group.cli, group.cli]
    let [pulls, commits] = [0, 0]
    let crashed: Promise<{ address: string }> | undefined
    tailing.onRequest = ({ code }) => {
      if (code === RequestCode.PULL_MESSAGE) pulls++
    }
    rescuing.onRequest = ({ code }) => {
      // the first commit is that of the new topic
      if (code === RequestCode.UPDATE_CONSUMER_OFFSET && ++commits === 3) crashed = group.crashLeader()
    }
    const tail = tailing.run('tail', 'orders', '--from', '0', '--max', '5')
    await until(() => pulls > 1)
    const rows = await rescuing.json<Row[]>(
      'group',
      'rescue',
      'audit',
      'orders',
      '--queues',
      '1',
      '--rate',
      '10',
    )
    assert.deepEqual([rows[0]?.moved, rows[0]?.skipped], [4, 0])
    const { address } = (await crashed) ?? assert.fail()
    await group.expectTexts(BODIES, 'orders-rescue')
    await (await group.test.client()).producer().send({ topic: 'orders', body: 'm4' })
    assert.deepEqual((await tail).out.match(/\bm\d\b/g), [...BODIES, 'm4'])
    assert.ok(Number(before.get(address)) > 0)
    assert.equal((await starts()).get(address), before.get(address))
  })

  it('redrive and export each message once although requests fail', async (t) => {
    const { cli, stored } = await setUp(t)
    const counts = new Map<number, number>()
    cli.onRequest = ({ code }) => {
      const count = counts.set(code, (counts.get(code) ?? 0) + 1).get(code)
      if (count === 2 && (code === RequestCode.SEND_MESSAGE || code === RequestCode.PULL_MESSAGE))
        throw new ClientError('connectionLost', 'the connection was lost')
    }
    assert.deepEqual((await cli.run('message', 'export', 'orders')).out.match(/\bm\d\b/g), BODIES)
    const result = await cli.json('dlq', 'redrive', 'billing')
    assert.deepEqual(result, { matched: 4, redriven: 4, skipped: 0, failed: 0 })
    assert.equal(stored('%RETRY%billing'), 4)
  })

  it('continue after a restart', async (t) => {
    const { cli, system } = await setUp(t)
    let pulls = 0
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.PULL_MESSAGE) pulls++
    }
    const tail = cli.run('tail', 'orders', '--from', '0', '--max', '5')
    await until(() => pulls > 1)
    await system.stopBroker()
    const stoppedAt = pulls
    await until(() => pulls > stoppedAt)
    await system.startBroker()
    const client = await system.client()
    await untilTopic(client, 'orders')
    await client.producer().send({ topic: 'orders', body: 'm4' })
    assert.deepEqual((await tail).out.match(/\bm\d\b/g), [...BODIES, 'm4'])
  })

  it('fail with the reason when a broker remains unavailable', async (t) => {
    const { cli } = await setUp(t)
    const clock = new FastClock()
    cli.clock = clock
    cli.onRequest = ({ code }) => {
      if (code !== RequestCode.SEND_MESSAGE) return
      clock.aheadMs += 20_000
      throw new ClientError('connectionLost', 'the connection was lost')
    }
    const { error, exitCode } = await cli.run('dlq', 'redrive', 'billing')
    assert.equal(exitCode, 1)
    assert.match(
      error,
      /4 dead letters could not be sent.*broker-a was not available for 30 s: the connection was lost/s,
    )
  })
})

it('a reset shows no count without an earlier offset, and a search by id names pending messages', async (t) => {
  const { cli } = await setUp(t)
  await cli.json('group', 'create', 'audit')
  const reset = ['offset', 'reset', 'audit', 'orders', '--to', 'latest']
  for (const words of [[...reset, '--preview'], reset]) {
    const [row] = await cli.json<Row[]>(...words)
    assert.equal(row?.now, 4)
    assert.equal(row?.messages ?? undefined, undefined)
  }
  assert.match((await cli.run('message', 'get', 'orders', 'AB'.repeat(20))).error, /not in their topic yet/)
})
