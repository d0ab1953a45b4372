import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { type Client, ClientError, sql } from '#ternmq/client/index.ts'
import { TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { messagesIn, receiveRequest } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { FaultLog, TestSystem, untilTopic } from '../harness/test-system.ts'

interface Fate {
  readonly group: string
  readonly state: string
  readonly ahead?: number
  readonly retries?: number
  readonly finding: string
  readonly command?: string
}

interface Scene {
  readonly system: TestSystem
  readonly client: Client
  readonly cli: TestCli
  /** Waits until the message at an offset has this state in a group. */
  readonly reaches: (group: string, offset: number, state: string) => Promise<Fate>
}

/** The topic `orders` with one queue: tag A with n = 0, tag B with n = 1, tag A with n = 2. */
async function scene(
  t: Parameters<typeof TestSystem.start>[0],
  messageDelayLevel = '0s 0s 0s 0s',
): Promise<Scene> {
  const system = await TestSystem.start(t, {
    settings: { messageDelayLevel, enablePropertyFilter: 'true', grpcServerPort: '0' },
  })
  const [client, cli] = [await system.client(), new TestCli(system)]
  await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
  for (const [n, tag] of ['A', 'B', 'A'].entries())
    await client.producer().send({ topic: 'orders', body: 'm', tag, properties: { n: `${n}` } })
  const reaches = async (group: string, offset: number, state: string): Promise<Fate> => {
    let last = ''
    const words = [
      'message',
      'explain',
      'orders',
      '--queue',
      '0',
      '--offset',
      `${offset}`,
      '--group',
      group,
      '--json',
    ]
    await until(
      async () => {
        const { out, error } = await cli.run(...words)
        last = out + error
        return out.includes(`"state": "${state}"`)
      },
      { withinMs: 20_000 },
    ).catch(() => assert.fail(`${group} is not ${state} at ${offset}: ${last}`))
    return JSON.parse(last)[0]
  }
  return { system, client, cli, reaches }
}

/** Runs the command of a row. */
async function follow(cli: TestCli, { command = '' }: Fate): Promise<string> {
  const { out, error, exitCode } = await cli.run(...command.split(' ').slice(1))
  assert.equal(exitCode, 0, `${command}: ${error}`)
  return out
}

describe('message explain', () => {
  it('distinguishes filtered messages from consumed ones, also after the members have left', async (t) => {
    const { client, cli, reaches } = await scene(t)
    for (const [group, filter] of [
      ['by-tag', 'A'],
      ['by-sql', sql`n <> 1`],
    ] as const) {
      let count = 0
      const consumer = client.consumer({ group, topic: 'orders', from: 'earliest', filter })
      void consumer.run(() => void count++)
      await until(() => count === 2)
      await reaches(group, 1, 'filtered')
      await consumer.close()
      assert.equal(
        (await reaches(group, 0, 'consumed')).finding,
        "The group's offset is past it, and it has no retry or dead letter.",
      )
      assert.match((await reaches(group, 1, 'filtered')).finding, /last filter "(A|n <> 1)" does not match/)
    }
    const all = await cli.json<Fate[]>('message', 'explain', 'orders', '--queue', '0', '--offset', '2')
    assert.deepEqual(
      all.map(({ group, state }) => `${group} ${state}`),
      ['by-sql consumed', 'by-tag consumed'],
    )
  })

  it('does not judge a new group by the filter of a deleted one with its name', async (t) => {
    const { client, cli, reaches } = await scene(t)
    const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest', filter: 'A' })
    void consumer.run(() => undefined)
    await reaches('billing', 1, 'filtered')
    await consumer.close()
    await cli.json('group', 'delete', 'billing', '--offsets', '--yes')
    await cli.json('group', 'create', 'billing')
    await cli.json('offset', 'reset', 'billing', 'orders', '--to', '0')
    const [fate] = await cli.json<Fate[]>('message', 'explain', 'orders', '--queue', '0', '--offset', '1')
    assert.doesNotMatch(`${fate?.state} ${fate?.finding}`, /filter/)
    assert.equal(fate?.group, 'billing')
  })

  it('frees the last filters of a group that has left the table without a request, as on a slave [sweep]', async (t) => {
    const { system, client, cli, reaches } = await scene(t)
    const broker = system.broker ?? assert.fail()
    const filterOf = (group: string) => broker.clients.lastSubscriptions.get(group, 'orders')?.subString
    for (const group of ['gone', 'kept']) {
      const consumer = client.consumer({ group, topic: 'orders', from: 'earliest', filter: 'A' })
      void consumer.run(() => undefined)
      await reaches(group, 1, 'filtered')
      await consumer.close()
      await until(() => filterOf(group) === 'A')
    }
    broker.groups.delete('gone')
    // a deletion starts a sweep
    await cli.json('topic', 'create', 'other')
    await cli.json('topic', 'delete', 'other', '--yes')
    await until(() => filterOf('gone') === undefined)
    assert.equal(filterOf('kept'), 'A')
  })

  for (const kind of ['consumer', 'pop'] as const)
    it(`judges by the filter with which a ${kind} has passed the message [sweep]`, async (t) => {
      const { system, client, cli, reaches } = await scene(t)
      let count = 0
      const join = async (filter: string): Promise<Client> => {
        const member = await system.client({ instanceName: filter })
        const consumer = member[kind]({ group: 'billing', topic: 'orders', from: 'earliest', filter })
        void consumer.run(() => void count++)
        return member
      }
      const first = await join('A')
      await until(() => count === 2)
      await reaches('billing', 2, 'consumed')
      await first.close()
      const second = await join('B')
      await until(async () => /earlier filter "A"/.test((await reaches('billing', 1, 'filtered')).finding))
      await reaches('billing', 0, 'consumed')
      await client.producer().send({ topic: 'orders', body: 'm', tag: 'B' })
      await reaches('billing', 3, 'consumed')
      await second.close()
      await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest')
      await join('B')
      await until(() => count === 5)
      await reaches('billing', 1, 'consumed')
    })

  it('finds the copy of a rescue in a topic of any name, and only for its group', async (t) => {
    const { client, cli, reaches } = await scene(t)
    await cli.json('group', 'create', 'billing')
    await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest')
    await cli.json('group', 'rescue', 'billing', 'orders', '--queues', '2', '--into', 'wide')
    await cli.json('group', 'create', 'shipping')
    await cli.json('offset', 'reset', 'shipping', 'orders', '--to', 'earliest')
    await cli.json('group', 'rescue', 'shipping', 'orders', '--queues', '2')
    void client.consumer({ group: 'other', topic: 'orders', from: 'earliest' }).run(() => undefined)
    await reaches('other', 2, 'consumed')
    const rescued = await reaches('billing', 2, 'unknown')
    assert.match(rescued.finding, /copied it to wide/)
    assert.match(await follow(cli, rescued), /no consumers/)
  })

  it('finds groups that are absent, disabled, reset over it, or rescued', async (t) => {
    const { cli, reaches } = await scene(t)
    await cli.json('group', 'create', 'billing')
    const reset = (to: string): Promise<unknown> =>
      cli.json('offset', 'reset', 'billing', 'orders', '--to', to)
    await reset('earliest')
    const absent = await reaches('billing', 2, 'noMembers')
    assert.equal(absent.ahead, 2)
    await reset('latest')
    await follow(cli, await reaches('billing', 2, 'skipped'))
    await reset('earliest')
    await cli.json('group', 'readable', 'billing', 'orders', '--readable', 'false')
    await follow(cli, await reaches('billing', 2, 'disabled'))
    await cli.json('group', 'readable', 'billing', 'orders', '--readable', 'true')
    await cli.json('group', 'rescue', 'billing', 'orders', '--queues', '2')
    const rescued = await reaches('billing', 2, 'unknown')
    assert.match(rescued.finding, /copied it to orders-rescue/)
    await follow(cli, rescued)
  })

  it('finds members that are busy, disagree, broadcast, or began after it', async (t) => {
    const { system, client, cli, reaches } = await scene(t)
    const busy = client.consumer({
      group: 'busy',
      topic: 'orders',
      from: 'earliest',
      manualAck: true,
      drainMs: 0,
    })
    let count = 0
    void busy.run(() => void count++)
    await until(() => count === 3)
    await client.producer().send({ topic: 'orders', body: 'm' })
    await until(() => count === 4)
    await cli.json('offset', 'reset', 'busy', 'orders', '--to', 'earliest')
    assert.equal((await reaches('busy', 2, 'waiting')).ahead, 2)
    for (const filter of ['A', 'B'])
      void (await system.client({ instanceName: filter }))
        .consumer({ group: 'mixed', topic: 'orders', from: 'earliest', filter })
        .run(() => undefined)
    await reaches('mixed', 1, 'contradiction')
    void client.consumer({ group: 'all', topic: 'orders', mode: 'broadcast' }).run(() => undefined)
    await until(() => system.broker?.clients.consumerGroup('all') !== undefined)
    assert.match((await reaches('all', 0, 'unknown')).finding, /broadcasts/)
    void client.consumer({ group: 'late', topic: 'orders' }).run(() => undefined)
    const skipped = await reaches('late', 1, 'skipped')
    assert.match(skipped.finding, /began to read this queue after it, at offset 4/)
    await follow(cli, skipped)
  })

  it('follows a message through its retries, its dead letter and a redrive [sweep]', async (t) => {
    const { client, cli, reaches } = await scene(t, '0s 0s 0s 1h')
    const failing = async (group: string, retriesMax: number, state: string): Promise<Fate> => {
      const consumer = client.consumer({ group, topic: 'orders', from: 'earliest', filter: 'B', retriesMax })
      void consumer.run(() => assert.fail('it cannot be handled'))
      await reaches(group, 1, state)
      await until(async () => (await reaches(group, 1, state)).retries === 2)
      await consumer.close()
      return reaches(group, 1, state)
    }
    assert.match(await follow(cli, await failing('patient', 5, 'retrying')), /%RETRY%patient/)
    const dead = await failing('billing', 1, 'deadLetter')
    await untilTopic(client, '%DLQ%billing')
    await follow(cli, dead)
    assert.match((await reaches('billing', 1, 'retrying')).finding, /was redriven.*No member/)
    let count = 0
    const fixed = client.consumer({ group: 'billing', topic: 'orders', filter: 'B' })
    void fixed.run(() => void count++)
    await until(() => count === 1)
    await fixed.close()
    assert.match((await reaches('billing', 1, 'consumed')).finding, /was redriven/)
    await reaches('patient', 1, 'retrying')
  })

  it('does not call a popped message consumed before it is acknowledged', async (t) => {
    const { client, cli, reaches } = await scene(t)
    const consumer = client.pop({ group: 'workers', topic: 'orders', from: 'earliest', invisibleMs: 600_000 })
    const [first = assert.fail(), second = assert.fail()] = await consumer.pull({ max: 3, waitMs: 10_000 })
    assert.match((await reaches('workers', 0, 'waiting')).finding, /has not acknowledged it/)
    await consumer.ack(first)
    await reaches('workers', 0, 'consumed')
    await consumer.postpone(second, 1)
    assert.equal((await reaches('workers', 1, 'retrying')).retries, 1)
    const [again = assert.fail()] = await consumer.pull({ waitMs: 10_000 })
    assert.match((await reaches('workers', 1, 'retrying')).finding, /has not acknowledged it/)
    await consumer.ack(again)
    assert.equal((await reaches('workers', 1, 'consumed')).retries, 1)
    // as a broker of RocketMQ
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.TERN_GET_MESSAGE_PROGRESS)
        throw new ClientError('notSupported', 'unknown code')
    }
    assert.match((await reaches('workers', 2, 'unknown')).finding, /whether it was acknowledged/)
  })

  it('says that a member holds an ordered message', async (t) => {
    const { system, cli, reaches } = await scene(t)
    await cli.json('group', 'create', 'fifo', '--orderly', 'true')
    await cli.json('offset', 'reset', 'fifo', 'orders', '--to', 'earliest')
    const grpc = new TestGrpcClient(
      await new RealNet(new FaultLog()).connect(system.grpcAddress ?? assert.fail(), 30_000),
    )
    t.after(() => grpc.destroy())
    await grpc.post(
      'ReceiveMessage',
      receiveRequest('fifo', 'orders', { invisibleDuration: { seconds: 600 } }),
    ).ended
    assert.match((await reaches('fifo', 0, 'waiting')).finding, /has not acknowledged it/)
  })

  it('follows the messages of a 5.x consumer', async (t) => {
    const { system, cli, reaches } = await scene(t)
    await cli.json('group', 'create', 'simple')
    await cli.json('offset', 'reset', 'simple', 'orders', '--to', 'earliest')
    const grpc = new TestGrpcClient(
      await new RealNet(new FaultLog()).connect(system.grpcAddress ?? assert.fail(), 30_000),
    )
    t.after(() => grpc.destroy())
    const [group, topic] = [{ name: 'simple' }, { name: 'orders' }]
    const request = receiveRequest('simple', 'orders', {
      filterExpression: { type: 1, expression: 'A' },
      invisibleDuration: { seconds: 600 },
    })
    const received = messagesIn(await grpc.post('ReceiveMessage', request).ended)
    const [first, second] = received
    await reaches('simple', 0, 'waiting')
    await reaches('simple', 1, 'filtered')
    await grpc.ask('AckMessage', { group, topic, entries: [{ ...first?.systemProperties }] })
    await reaches('simple', 0, 'consumed')
    const [summary] = await cli.json<{ inFlight: number }[]>('group', 'summary', '--group', 'simple')
    assert.equal(summary?.inFlight, received.length - 1)
    await grpc.ask('ForwardMessageToDeadLetterQueue', { group, topic, ...second?.systemProperties })
    await reaches('simple', 2, 'deadLetter')
  })
})
