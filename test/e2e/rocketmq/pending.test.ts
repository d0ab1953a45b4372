import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../../harness/eventually.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { GUARDED, ROOT } from '../guarded.ts'

const HOUR_MS = 3_600_000

type Listed = Readonly<Record<string, string | number>>

describe('delay list and delay summary', () => {
  it('show levels and timers by due time, without recalled ones, also after a restart', async (t) => {
    const settings = { messageDelayLevel: '1h 3h', recallMessageEnable: 'true', fileReservedTime: '15' }
    const system = await TestSystem.start(t, { settings })
    const [client, cli] = [await system.client(), new TestCli(system)]
    for (const topic of ['orders', 'mails']) await client.admin.createTopic({ topic, queueCount: 1 })
    const producer = client.producer()
    const atMs = Date.now() + 30 * HOUR_MS
    const send = (topic: string, keys: string, ...words: string[]): Promise<Listed> =>
      cli.json('message', 'send', topic, 'm', '--keys', keys, ...words)
    await send('orders', 'distant', '--deliver-at', String(atMs))
    await send('orders', '3h', '--delay-level', '2')
    assert.equal((await send('mails', '2h', '--delay-seconds', '7200')).offset, undefined)
    await send('orders', '1h', '--delay-level', '1')
    for (const hours of [0.5, 20]) {
      const { recallHandle = '' } = await producer.send({
        topic: 'mails',
        body: 'm',
        deliverAtMs: Date.now() + hours * HOUR_MS,
      })
      await producer.recall('mails', recallHandle)
    }
    const listed = (...words: string[]): Promise<Listed[]> => cli.json('delay', 'list', ...words)
    const keysOf = async (...words: string[]): Promise<string> =>
      (await listed(...words)).map(({ keys }) => keys).join()
    await until(() => system.broker?.timers.progress.indexed === 6)
    assert.equal(await keysOf(), '1h,2h,3h,distant')
    // timers are in a file now, and a new one in memory
    await system.stopBroker()
    await system.startBroker()
    await until(
      async () =>
        (await cli.run('message', 'send', 'mails', 'm', '--keys', '4h', '--delay-seconds', '14400'))
          .exitCode === 0,
    )
    await until(() => system.broker?.timers.progress.indexed === 7)
    const rows = await listed()
    assert.deepEqual(
      rows.map(({ keys, kind }) => `${keys} ${kind}`),
      ['1h level', '2h timer', '3h level', '4h timer', 'distant timer'],
    )
    assert.deepEqual([Number(rows[0]?.dueMs) - Number(rows[0]?.storedMs), rows[4]?.dueMs], [HOUR_MS, atMs])
    assert.equal(await keysOf('--max', '2'), '1h,2h')
    assert.equal(await keysOf('--topic', 'orders'), '1h,3h,distant')
    const counts = await cli.json<Listed[]>('delay', 'summary')
    assert.deepEqual(
      counts.map(({ level, topic, pending, nextDueMs }) => [level ?? topic, pending, nextDueMs]),
      [
        ['mails', 2, rows[1]?.dueMs],
        [1, 1, rows[0]?.dueMs],
        [2, 1, rows[2]?.dueMs],
        ['orders', 1, atMs],
      ],
    )
    assert.equal(
      (await cli.run('message', 'send', 'mails', 'm', '--delay-level', '1', '--delay-seconds', '1')).exitCode,
      2,
    )
  })
})

describe('transaction pending', () => {
  it('shows open transactions with their checks and their first time', async (t) => {
    const settings = {
      transactionCheckInterval: '100',
      transactionTimeOut: '1',
      transactionCheckMax: '10000',
    }
    const system = await TestSystem.start(t, { settings })
    const [client, cli] = [await system.client(), new TestCli(system)]
    await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    const open = client.transactionProducer({ group: 'shop', check: () => 'unknown' })
    await open.send({ topic: 'orders', body: 'm', keys: 'first' }, () => 'unknown')
    const sentMs = Date.now()
    await open.send({ topic: 'orders', body: 'm', keys: 'second' }, () => 'unknown')
    await open.send({ topic: 'orders', body: 'm', keys: 'ended' }, () => 'commit')
    const pending = (...words: string[]): Promise<Listed[]> => cli.json('transaction', 'pending', ...words)
    await until(async () => (await pending()).length === 2 && Number((await pending())[0]?.checks) >= 2)
    const rows = await pending()
    assert.deepEqual(
      rows.map(({ topic, group, keys }) => `${topic} ${group} ${keys}`),
      ['orders shop first', 'orders shop second'],
    )
    assert(Number(rows[0]?.storedMs) <= sentMs + 1, 'a check does not change the time')
    assert.equal((await pending('--max', '1'))[0]?.keys, 'first')
    assert.deepEqual(await pending('--group', 'other'), [])
  })
})

describe('pending messages of a topic without a right', () => {
  it('are left out', async (t) => {
    const system = await TestSystem.start(t, { settings: GUARDED })
    const [root, ann] = [new TestCli(system), new TestCli(system)]
    root.credentials = ROOT
    ann.credentials = { accessKey: 'ann', secretKey: 'of-ann' }
    await root.json('acl', 'create-user', 'ann', '--password', 'of-ann', '--with-namesrv')
    await root.json('acl', 'grant', 'User:ann', 'Cluster:*,Topic:orders', 'Get', '--with-namesrv')
    const open = (await system.client(ROOT)).transactionProducer({ group: 'shop', check: () => 'unknown' })
    for (const topic of ['salaries', 'orders']) {
      await root.json('topic', 'create', topic, '--queues', '1')
      await root.json('message', 'send', topic, 'm', '--delay-level', '18')
      await root.json('message', 'send', topic, 'm', '--delay-seconds', '3600')
      await open.send({ topic, body: 'm' }, () => 'unknown')
    }
    await until(() => system.broker?.timers.progress.indexed === 2)
    const topicsOf = async (cli: TestCli, ...words: string[]): Promise<unknown[]> =>
      (await cli.json<Listed[]>(...words)).flatMap(({ topic }) => topic ?? [])
    assert.equal((await topicsOf(root, 'delay', 'list')).length, 4)
    assert.deepEqual(await topicsOf(ann, 'delay', 'list'), ['orders', 'orders'])
    assert.deepEqual(await topicsOf(ann, 'delay', 'list', '--topic', 'salaries'), [])
    assert.deepEqual(await topicsOf(ann, 'delay', 'summary'), ['orders'])
    assert.deepEqual(await topicsOf(ann, 'transaction', 'pending', '--max', '1'), ['orders'])
  })
})

describe('a slave', () => {
  it('reports delay levels, and that it keeps no timers and transactions [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    const slave = await system.startSlave()
    const [client, cli] = [await system.client(), new TestCli(system)]
    await cli.json('message', 'send', 'orders', 'm', '--delay-level', '18')
    const ask = async (code: number, maxNum = '10'): Promise<{ entries: unknown[]; isSlave: boolean }> =>
      JSON.parse(
        String((await client.admin.ask(`127.0.0.1:${slave.port}`, { code, extFields: { maxNum } })).body),
      )
    await until(async () => (await ask(RequestCode.TERN_LIST_DELAYS)).entries.length === 1)
    assert.equal((await ask(RequestCode.TERN_COUNT_DELAYS)).entries.length, 1)
    assert.equal((await ask(RequestCode.TERN_LIST_TRANSACTIONS)).isSlave, true)
    await assert.rejects(ask(RequestCode.TERN_LIST_DELAYS, '1001'), /maxNum must be from 1 to 1000/)
  })
})
