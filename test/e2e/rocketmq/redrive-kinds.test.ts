import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { ClientError, Reject } from '#ternmq/client/index.ts'
import { TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { messagesIn, receiveRequest } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../../harness/eventually.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { FaultLog, TestSystem, untilTopic } from '../../harness/test-system.ts'

const [group, topic] = [{ name: 'billing' }, { name: 'orders' }]

/** `billing` is at the start of `orders`, which has the messages a and b. */
async function setUp(t: TestContext, { orderly = 'false', ...settings }: Record<string, string> = {}) {
  const system = await TestSystem.start(t, { settings: { grpcServerPort: '0', ...settings } })
  const [client, cli] = [await system.client(), new TestCli(system)]
  await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
  for (const body of ['a', 'b']) await client.producer().send({ topic: 'orders', body })
  await cli.json('group', 'create', 'billing', '--orderly', orderly)
  await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest')
  const summary = async () =>
    (await cli.json<Record<string, number>[]>('group', 'summary', '--group', 'billing'))[0] ?? {}
  const redrive = async () => {
    await untilTopic(client, '%DLQ%billing')
    const { redriven, skipped } = await cli.json<Record<string, number>>('dlq', 'redrive', 'billing')
    return { redriven, skipped }
  }
  const connect = async () => {
    const grpc = new TestGrpcClient(
      await new RealNet(new FaultLog()).connect(system.grpcAddress ?? assert.fail(), 30_000),
    )
    t.after(() => grpc.destroy())
    const receive = async (seconds = 0) => {
      const more = { batchSize: 1, invisibleDuration: { seconds: 600 }, longPollingTimeout: { seconds } }
      return messagesIn(await grpc.post('ReceiveMessage', receiveRequest('billing', 'orders', more)).ended)
    }
    return { grpc, receive }
  }
  return { cli, client, connect, redrive, summary, system }
}

describe('a redrive to the group', () => {
  for (const settings of [{}, { orderly: 'true' }, { enableRetryTopicV2: 'true' }] as Record<
    string,
    string
  >[])
    for (const restarts of [false, true])
      it(`reaches a 5.x consumer once: ${JSON.stringify(settings)}, restart: ${restarts}`, async (t) => {
        const { cli, connect, redrive, summary, system } = await setUp(t, settings)
        const failing = await connect()
        for (let count = 0; count < 2; count++) {
          const [message] = await failing.receive()
          await failing.grpc.ask('ForwardMessageToDeadLetterQueue', {
            group,
            topic,
            ...message?.systemProperties,
          })
        }
        failing.grpc.destroy()
        const restart = async () => {
          if (!restarts) return
          await system.stopBroker()
          await system.startBroker()
          await until(async () => (await cli.run('topic', 'status', '%DLQ%billing')).exitCode === 0)
        }
        await restart()
        assert.deepEqual(await redrive(), { redriven: 2, skipped: 0 })
        const { grpc, receive } = await connect()
        for (const body of ['a', 'b']) {
          const [message = assert.fail(body)] = await receive(10)
          assert.deepEqual([`${message.body}`, message.topic?.name], [body, 'orders'])
          await grpc.ask('AckMessage', { group, topic, entries: [{ ...message.systemProperties }] })
        }
        grpc.destroy()
        await restart()
        await until(async () => (await summary()).deadLettersOpen === 0)
        const { inFlight, retryLag } = await summary()
        assert.deepEqual([inFlight, retryLag], [0, 0])
        assert.deepEqual(await redrive(), { redriven: 0, skipped: 2 })
        const letters = await cli.json<{ isRedriven: boolean }[]>('dlq', 'list', 'billing')
        assert.deepEqual(
          letters.map(({ isRedriven }) => isRedriven),
          [true, true],
        )
      })

  for (const [name, first, second] of [
    ['that pops', 'pop', 'pop'],
    ['that keeps the order', 'ordered', 'ordered'],
    ['that pulls what was popped before', 'pop', 'pull'],
    ['that pops what was pulled before', 'pull', 'pop'],
  ] as const)
    it(`reaches a consumer ${name} [sweep]`, async (t) => {
      const { client, redrive, summary, system } = await setUp(t)
      const join = async (kind: string, handle: (text: string) => void) => {
        const member = await system.client({ instanceName: `${kind}${system.clients.length}` })
        const options = { group: 'billing', topic: 'orders', from: 'earliest' } as const
        const consumer =
          kind === 'pop' ? member.pop(options) : member.consumer({ ...options, ordered: kind === 'ordered' })
        void consumer.run(({ text }) => handle(text))
        return member
      }
      const failing = await join(first, () => {
        throw new Reject('it cannot be handled')
      })
      await until(
        async () => {
          const { deadLetters, inFlight, lag } = await summary()
          return deadLetters === 2 && lag === 0 && inFlight === 0
        },
        { withinMs: 30_000 },
      )
      await failing.close()
      const texts: string[] = []
      await join(second, (text) => void texts.push(text))
      await client.producer().send({ topic: 'orders', body: 'c' })
      await until(() => texts.includes('c'), { withinMs: 30_000 })
      assert.deepEqual(await redrive(), { redriven: 2, skipped: 0 })
      await until(() => texts.length === 3, { withinMs: 30_000 })
      assert.deepEqual([texts.sort(), (await summary()).deadLetters], [['a', 'b', 'c'], 2])
    })

  it('continues with the next dead letters after --max', async (t) => {
    const { cli, client, connect } = await setUp(t)
    const { grpc, receive } = await connect()
    for (let count = 0; count < 2; count++) {
      const [message] = await receive()
      await grpc.ask('ForwardMessageToDeadLetterQueue', { group, topic, ...message?.systemProperties })
    }
    await untilTopic(client, '%DLQ%billing')
    const run = async (...more: string[]) => {
      const { out } = await cli.run('dlq', 'redrive', 'billing', '--max', '1', '--json', ...more)
      return ['wouldSend', 'redriven', 'skipped'].map((name) => out.match(`"${name}": ?(\\d)`)?.[1]).join()
    }
    assert.deepEqual(
      [await run(), await run('--dry-run'), await run(), await run()],
      [',1,0', '1,0,1', ',1,1', ',0,2'],
    )
  })

  it('has dead letters that can be searched, and deleted all at once', async (t) => {
    const { cli, client, connect } = await setUp(t)
    const { grpc, receive } = await connect()
    for (let count = 0; count < 2; count++) {
      const [message] = await receive()
      await grpc.ask('ForwardMessageToDeadLetterQueue', { group, topic, ...message?.systemProperties })
    }
    await untilTopic(client, '%DLQ%billing')
    const found = async (...search: string[]): Promise<string> =>
      (await cli.json<{ body: string }[]>('dlq', 'list', 'billing', ...search))
        .map(({ body }) => body)
        .join('')
    assert.equal(await found('--origin', 'orders', '--grep', 'b'), 'b')
    assert.deepEqual([await found('--origin', 'other'), await found('--cause', 'denied')], ['', ''])
    assert.deepEqual(await cli.json('dlq', 'summary'), [
      { group: 'billing', deadLetters: 2, deadLettersOpen: 2 },
    ])
    assert.match((await cli.run('dlq', 'redrive', 'billing', '--grep', '')).error, /must not be empty/)
    assert.match((await cli.run('dlq', 'delete', 'billing', '--dry-run')).out, /This deletes 2 dead letters/)
    assert.equal(await found(), 'ab')
    await cli.json('dlq', 'delete', 'billing', '--yes')
    assert.deepEqual([await found(), await cli.json('dlq', 'summary')], ['', []])
  })

  it('stays out of the retry topics for topics that the group has not read', async (t) => {
    const { cli, client, redrive, system } = await setUp(t)
    for (const name of ['payments', '%DLQ%billing', '%RETRY%billing', '%RETRY%billing_payments'])
      await client.admin.createTopic({ topic: name, queueCount: 1 })
    const properties = 'UNIQ_KEY\x0101\x02RETRY_TOPIC\x01payments\x021ST_POP_TIME\x011\x02'
    const extFields = {
      producerGroup: 'tests',
      topic: '%DLQ%billing',
      defaultTopic: 'TBW102',
      defaultTopicQueueNums: '1',
      queueId: '0',
      sysFlag: '0',
      bornTimestamp: '1',
      flag: '0',
      properties,
    }
    const request = { code: RequestCode.SEND_MESSAGE, extFields, body: Buffer.from('x') }
    await client.admin.ask(`127.0.0.1:${system.brokerAddress.port}`, request)
    assert.deepEqual(await redrive(), { redriven: 1, skipped: 0 })
    const countIn = async (name: string) =>
      (await cli.json<{ messages: number }[]>('topic', 'status', name))[0]?.messages
    assert.deepEqual([await countIn('%RETRY%billing'), await countIn('%RETRY%billing_payments')], [1, 0])
  })

  it('warns of the limits of a broker of RocketMQ', async (t) => {
    const { cli, client, connect } = await setUp(t)
    const { grpc, receive } = await connect()
    await grpc.ask('ForwardMessageToDeadLetterQueue', {
      group,
      topic,
      ...(await receive())[0]?.systemProperties,
    })
    await untilTopic(client, '%DLQ%billing')
    const warning = async (...more: string[]) =>
      (await cli.run('dlq', 'redrive', 'billing', '--dry-run', ...more)).error
    assert.doesNotMatch(await warning(), /RocketMQ/)
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.TERN_GET_REPLICATION) throw new ClientError('notSupported', 'unknown request')
    }
    assert.match(await warning(), /RocketMQ brokers do not deliver these to 5.x clients/)
    assert.doesNotMatch(await warning('--target', 'origin'), /RocketMQ/)
  })
})
