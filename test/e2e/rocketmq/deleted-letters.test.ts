import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DELETED_LETTERS, type FormatFeature } from '#ternmq/base/release.ts'
import type { Client } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { startCluster } from '../../harness/cluster.ts'
import { eventually, until } from '../../harness/eventually.ts'
import { TestSystem, untilTopic } from '../../harness/test-system.ts'
import { GUARDED, ROOT } from '../guarded.ts'
import { Operator } from '../operator.ts'

const DLQ = '%DLQ%billing'

/** Stores a dead letter of the group `billing` for each character. */
async function addLetters(client: Client, cli: Operator, bodies: string): Promise<void> {
  await cli.does('group create billing')
  await client.admin.createTopic({ topic: DLQ, queueCount: 1 })
  await untilTopic(client, DLQ)
  for (const body of bodies) await client.producer().send({ topic: DLQ, body, keys: [body] })
}

const listed = async (cli: Operator): Promise<string> => (await cli.sees('dlq list billing', 'body')).join('')

describe('single dead letters of a group', () => {
  it('are deleted for all readers and counts, also after a restart', async (t) => {
    const system = await TestSystem.start(t)
    const [client, cli] = [await system.client(), new Operator(system)]
    await addLetters(client, cli, 'abxcxxdx')
    const counts = (): Promise<string[]> => cli.sees('dlq summary', 'deadLetters', 'deadLettersOpen')
    await cli.does('dlq redrive billing --key a')
    assert.deepEqual(await counts(), ['8 7'])
    assert.deepEqual(await cli.sees('dlq delete billing --grep x --dry-run', 'messages'), ['4'])
    await cli.fails('dlq delete billing --grep x', /--yes/)
    for (const verb of ['list', 'redrive', 'delete --yes'])
      await cli.fails(`dlq ${verb} billing --cause nope`, /--cause must be one of exhausted, .*unknown/)
    await cli.does('dlq list billing --cause unknown')
    assert.equal(await listed(cli), 'abxcxxdx')
    assert.deepEqual(await cli.sees('dlq delete billing --grep x --max 3 --yes', 'messages'), ['3'])
    assert.equal(await listed(cli), 'abcdx')
    const [id] = await cli.sees('dlq list billing --key a', 'offsetId')
    await cli.does(`dlq delete billing --id ${id} --yes`, 'dlq delete billing --key x --yes')
    assert.deepEqual(await cli.sees('dlq delete billing --key x --yes', 'messages'), ['0'])
    assert.deepEqual([await listed(cli), await counts()], ['bcd', ['3 3']])
    await system.stopBroker()
    await system.startBroker()
    await eventually(async () => assert.deepEqual([await listed(cli), await counts()], ['bcd', ['3 3']]))
    assert.match((await cli.run('check', 'dlq', 'billing')).out, /has 3 dead letters/)
    assert.deepEqual(await cli.sees(`message find ${DLQ} x`), [])
    assert.deepEqual(await cli.sees(`message find ${DLQ} b`, 'body'), ['b'])
    assert.equal((await cli.sees('dlq list billing --newest-first', 'body')).join(''), 'dcb')
    const { error, out } = await cli.run('dlq', 'redrive', 'billing', '--again', '--json')
    assert.deepEqual([JSON.parse(out).redriven, error], [3, ''])

    await client.producer().send({ topic: DLQ, body: 'e' })
    const got: Record<'pull' | 'pop', string[]> = { pull: [], pop: [] }
    const options = { topic: DLQ, from: 'earliest' } as const
    void client
      .consumer({ ...options, group: 'pull', ordered: true })
      .run(({ text }) => void got.pull.push(text))
    void client.pop({ ...options, group: 'pop' }).run(({ text }) => void got.pop.push(text))
    await until(() => got.pull.includes('e') && got.pop.length >= 4)
    assert.deepEqual([got.pull.join(''), got.pop.sort().join('')], ['bcde', 'bcde'])
    assert.deepEqual(await cli.sees('dlq delete billing --yes', 'messages'), ['4'])
  })

  it('need the right to delete, and offsets of a dead-letter topic [sweep]', async (t) => {
    const system = await TestSystem.start(t, { settings: GUARDED })
    const [client, cli] = [await system.client(ROOT), new Operator(system)]
    cli.credentials = ROOT
    await addLetters(client, cli, 'ab')
    await cli.does(
      'topic create orders',
      'message send orders m --queue 0',
      'acl create-user bob --password bob-secret',
      'acl grant User:bob Topic:*,Group:*,Cluster:* Get,Sub,Pub',
    )
    for (const [topic, offsets] of [
      ['orders', [0]],
      [DLQ, [2]],
      [DLQ, [-1]],
      [DLQ, ['x']],
    ] as const) {
      const [extFields, body] = [{ topic, queueId: '0' }, Buffer.from(JSON.stringify({ offsets }))]
      for (const code of [RequestCode.TERN_DELETE_GROUP_LETTERS, RequestCode.TERN_PREVIEW_GROUP_LETTERS])
        await assert.rejects(
          client.admin.ask(`127.0.0.1:${system.brokerAddress.port}`, { code, extFields, body }),
          /no such dead letters|integer/,
        )
    }
    cli.credentials = { accessKey: 'bob', secretKey: 'bob-secret' }
    for (const flag of ['--yes', '--dry-run']) await cli.fails(`dlq delete billing --key a ${flag}`, /Delete/)
    assert.equal(await listed(cli), 'ab')
    cli.credentials = ROOT
    await cli.does('dlq delete billing --key a --yes')
    const log = await cli.sees('broker audit --max 100', 'user', 'request', 'outcome', 'details')
    assert.match(log.join('\n'), /root TERN_DELETE_GROUP_LETTERS ok .*deletedCount=1/)
  })

  it('need the feature level also in a dry run, which uses no feature', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new Operator(system)
    await addLetters(await system.client(), cli, 'ab')
    const { features } = system.broker?.store ?? assert.fail()
    await cli.does('dlq delete billing --key a --dry-run')
    assert.ok(!features.state.used.includes(DELETED_LETTERS.name))
    t.mock.method(features, 'allows', ({ level }: FormatFeature) => level < DELETED_LETTERS.level)
    for (const flag of ['--yes', '--dry-run'])
      await cli.fails(`dlq delete billing --key a ${flag}`, /needs feature level 12/)
  })

  it('do not make up for missing letters of another range or queue', async (t) => {
    const system = await TestSystem.start(t)
    const [client, cli] = [await system.client(), new Operator(system)]
    await addLetters(client, cli, 'abcx')
    await client.admin.createTopic({ topic: DLQ, queueCount: 2 })
    await eventually(() => cli.does(`message send ${DLQ} x --queue 1`))
    assert.deepEqual(await cli.sees('dlq delete billing --grep x --yes', 'messages'), ['2'])
    const warningsOf = async (...flags: string[]): Promise<string> =>
      (await cli.run('dlq', 'redrive', 'billing', '--dry-run', '--json', ...flags)).error
    assert.doesNotMatch(await warningsOf(), /left out/)
    // The broker leaves out the first letter, as it does if a policy hides it.
    cli.onRequest = ({ code, extFields = {} }) => {
      if (code === RequestCode.PULL_MESSAGE && extFields.queueId === '0' && extFields.queueOffset === '0')
        Object.assign(extFields, { queueOffset: '1' })
    }
    assert.match(await warningsOf('--max', '1'), /some dead letters are left out/)
  })

  it('hide no later letter after a loss of the log or of the topic, and have a limit', async (t) => {
    const system = await TestSystem.start(t)
    const [client, cli] = [await system.client(), new Operator(system)]
    await addLetters(client, cli, 'ab')
    const [{ deletedLetters }, queue] = [system.broker?.views ?? assert.fail(), { topic: DLQ, queueId: 0 }]
    const scattered = Array.from({ length: 10_001 }, (_, at) => 2 * at)
    assert.throws(() => deletedLetters.add(queue, scattered, 0), /at most 10000 gaps/)
    // The table is ahead of the log, as at a promoted slave.
    deletedLetters.add(queue, [1, 2, 4], 0)
    await system.stopBroker()
    await system.startBroker()
    await eventually(() => addLetters(client, cli, 'cde'))
    assert.equal(await listed(cli), 'acde')
    await cli.does('group delete billing --yes')
    await addLetters(client, cli, 'fg')
    assert.equal(await listed(cli), 'fg')
  })

  it('are left out of an import [sweep]', async (t) => {
    const [source, target] = [await TestSystem.start(t), await TestSystem.start(t)]
    const [from, to] = [new Operator(source), new Operator(target)]
    await addLetters(await source.client(), from, 'xaxbx')
    await from.does('dlq delete billing --key x --yes')
    for (const run of ['first', 'second']) {
      const { error, exitCode, out } = await to.run('import', source.namesrv)
      assert.deepEqual([exitCode, await listed(to)], [0, 'ab'], error)
      assert.match(out, /offsets\.\nThe target has all messages/, `${run}: ${out}`)
    }
    assert.deepEqual(await to.sees('dlq summary', 'deadLetters'), ['2'])
  })

  it('stay deleted after a kill of the Raft leader [sweep]', async (t) => {
    const cluster = await startCluster({ t, shape: 'raft' })
    const [cli, leader] = [new Operator(cluster), await cluster.leader()]
    await addLetters(await cluster.client(), cli, 'abc')
    await cli.does('dlq delete billing --key b --yes')
    await leader.kill()
    await cluster.leader()
    assert.equal(await eventually(() => listed(cli)), 'ac')
  })
})
