import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ClientError } from '#ternmq/client/index.ts'
import { requestCodeName } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

/** `orders` and `billing` on two brokers, and a message with the key `k1` on broker-a. */
async function setUp(t: TestContext) {
  const system = await TestSystem.start(t)
  await system.addBroker('broker-b')
  const [cli, client] = [new TestCli(system), await system.client()]
  await until(async () => (await cli.json<unknown[]>('broker', 'list')).length === 2)
  await cli.json('topic', 'create', 'orders', '--queues', '1')
  await until(async () => (await client.admin.queues('orders').catch(() => [])).length === 2)
  await cli.json('group', 'create', 'billing')
  await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest')
  const queue = { topic: 'orders', brokerName: 'broker-a', queueId: 0 }
  const send = () => client.producer().send({ topic: 'orders', body: 'm', keys: 'k1' }, { queue })
  await send()
  const found = () => cli.json<{ id: string }[]>('message', 'find', 'orders', 'k1')
  await until(async () => (await found()).length === 1)
  const isOfB = (address = '') => address !== '' && !address.endsWith(`:${system.brokerAddress.port}`)
  return { cli, found, isOfB, send }
}

describe('a list from several brokers', () => {
  it('has the rows of those that respond, and fails', async (t) => {
    const { cli, found, isOfB } = await setUp(t)
    const [{ id } = assert.fail()] = await found()
    cli.onRequest = (_, address) => {
      if (isOfB(address)) throw new ClientError('timeout', 'no response')
    }
    const commands = [
      'message find orders k1',
      'topic status orders',
      'group config billing',
      'offset changes',
    ]
    for (const words of [...commands, 'broker config', 'broker status']) {
      const { error, exitCode, out } = await cli.run(...words.split(' '), '--json')
      const brokers = new Set(JSON.parse(out).map(({ broker }: { broker: string }) => broker))
      assert.deepEqual([exitCode, [...brokers]], [1, ['broker-a']], words)
      assert.match(error, /broker-b at \S+ is left out: no response.*not complete/s, words)
    }
    assert.equal((await cli.run('message', 'get', 'orders', id)).exitCode, 0)
    assert.match((await cli.run('message', 'get', 'orders', 'other')).error, /not complete/)
  })

  it('is complete without a broker that lacks the feature', async (t) => {
    const { cli, isOfB } = await setUp(t)
    cli.onRequest = ({ code }, address) => {
      if (isOfB(address) && requestCodeName(code)?.startsWith('TERN_'))
        throw new ClientError('notSupported', 'unknown request')
    }
    const { error, exitCode, out } = await cli.run('offset', 'changes')
    assert.equal(exitCode, 0)
    assert.match(out, /broker-a.*billing/)
    assert.match(error, /broker-b .*does not support TERN_\w+\. Only .*TernMQ/)
  })

  it('warns if a broker may have more messages with the key [sweep]', async (t) => {
    const { cli, found, send } = await setUp(t)
    await Promise.all([send(), send()])
    await until(async () => (await found()).length === 3)
    const errorOf = async (max: string) =>
      (await cli.run('message', 'find', 'orders', 'k1', '--max', max)).error
    assert.match(await errorOf('2'), /newest 2 messages.*ternmq message export orders --key k1/)
    assert.equal(await errorOf('4'), '')
  })
})
