import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { connect } from 'amqplib'
import type { AdminRequest } from '#ternmq/modules/amqp/admin/requests/admin-request.ts'
import { moveOperations } from '#ternmq/modules/amqp/admin/requests/move-operations.ts'
import { OPERATOR } from '#ternmq/modules/amqp/model/types/clients.ts'
import { HELD_RECORDS_FEATURE } from '#ternmq/modules/bridge/model/records/held-records.ts'
import { bridgeModel } from '#ternmq/modules/bridge/model/topic-bridge.ts'
import { streamTopicOf } from '#ternmq/modules/bridge/model/topics/vhost-topics.ts'
import { TestBridge } from '#ternmq/modules/bridge/test-kit/test-bridge.ts'
import type { Request } from '#ternmq/protocol/frame/request.ts'
import { LOCAL_MARK } from '#ternmq/protocol/model/remote-storage.ts'
import { startCluster } from '../../harness/cluster.ts'
import { eventually } from '../../harness/eventually.ts'
import { freePorts } from '../../harness/free-ports.ts'
import { Operator } from '../operator.ts'

const ALL = Array.from({ length: 3000 }, (_, at) => String(at))

/** A Raft group whose queue `a` has dead letters of the queue `b`. */
async function start(t: TestContext) {
  const ports = await Promise.all([0, 1, 2].map(async () => (await freePorts()).spare))
  const cluster = await startCluster({
    ...{ t, shape: 'raft' },
    each: (index) => ({ settings: { amqpListenPort: ports[index] ?? 0 } }),
  })
  const open = () =>
    eventually(async () => {
      const connection = await connect(
        `amqp://127.0.0.1:${ports[cluster.brokers.indexOf(await cluster.leader())]}`,
      )
      return connection.on('error', () => undefined).createConfirmChannel()
    })
  const [cli, channel] = [new Operator(cluster), await open()]
  await cli.does('queue create a', 'queue create b', 'topic create orders --queues 1')
  const headers = { 'x-death': [{ queue: 'b', reason: 'rejected', exchange: '', 'routing-keys': ['b'] }] }
  for (const body of ALL) channel.sendToQueue('a', Buffer.from(body), { persistent: true, headers })
  await channel.waitForConfirms()

  /** Kills the leader while the second batch of a command is on its way. */
  const runThroughKill = async (command: string) => {
    const leader = await cluster.leader()
    let [batches, killed] = [0, Promise.resolve<unknown>(undefined)]
    cli.onRequest = ({ extFields }) => {
      if (extFields?.queue !== 'a' || ++batches !== 2) return
      // A request on another connection returns between two slices of the batch, or just before or after it.
      killed = channel.checkQueue('a').then(() => leader.kill())
    }
    const result = await cli.run(...command.split(' '))
    await killed
    assert.ok(!leader.isAlive, result.error)
    return result
  }
  const bodiesIn = async (queue: string): Promise<string[]> => {
    const [reader, got] = [await open(), [] as string[]]
    const { messageCount } = await reader.checkQueue(queue)
    await reader.consume(queue, (message) => got.push(String(message?.content)), { noAck: true })
    await eventually(() => got.length === messageCount)
    return got
  }
  return { bodiesIn, cli, cluster, runThroughKill }
}

/** Moves the queue `q` into the stream `s` or the topic `orders`, as a user with all rights. */
function move({ broker, host }: TestBridge, target: 'stream' | 'topic'): Promise<object> {
  if (target === 'topic')
    return broker.feature(bridgeModel).mover.move(host.queues.get('q', OPERATOR), 'orders')
  const fields: Record<string, string> = { queue: 'q', toQueue: 's' }
  const request = {
    text: (name: string) => fields[name],
    optionalText: (name: string) => fields[name],
    optionalInteger: () => undefined,
  }
  const allow = (): boolean => true
  const permit = {
    host,
    require: allow,
    checkSend: allow,
    login: { hasTag: allow, caller: { admitSend: allow } },
  }
  const sender = { broker, queueUser: OPERATOR, openVhost: () => ({ host, permit }) }
  return Promise.resolve(
    moveOperations.TERN_TRANSFER_QUEUE(request as unknown as Request, sender as unknown as AdminRequest),
  )
}

/** Kills a broker when this share of a move's write is on the disk, and starts it again. */
async function cutMove(
  t: TestContext,
  target: 'stream' | 'topic',
  kind: string,
  share: number,
): Promise<TestBridge> {
  const test = new TestBridge(t)
  const { policies, store } = test.broker
  const allows = store.features.allows.bind(store.features)
  test.fixture.topic('orders', 1)
  test.queue('q')
  test.queue('s', { 'x-queue-type': 'stream' })
  store.features.use(HELD_RECORDS_FEATURE)
  if (kind === 'level 10') store.features.allows = (feature) => feature.level <= 10 && allows(feature)
  if (kind === 'a local topic') {
    store.owner.hasTieredGroup = () => true
    policies.set('orders', new Map([[LOCAL_MARK, 'true']]))
  }
  for (const body of 'abcd') test.send('', 'q', body)
  await test.pass(1000)
  const [{ disk }, { writer }] = [test.run, test.broker.feature(bridgeModel).access]
  const { mock } = t.mock.method(writer, 'write', (...args: Parameters<typeof writer.write>) => {
    mock.restore()
    const result = writer.write(...args)
    disk.crashAt(disk.opCount, share)
    return result
  })
  await Promise.allSettled([test.fixture.clock.advanceUntilSettled(move(test, target), 5000)])
  assert.ok(disk.hasCrashed)
  await test.crash()
  await test.pass(1000)
  return test
}

describe('a kill at any place in the write of a move', () => {
  for (const [target, kind] of [
    ['topic', 'the latest level'],
    ['topic', 'level 10'],
    ['topic', 'a local topic'],
    ['stream', 'the latest level'],
    ['stream', 'level 10'],
  ] as const)
    it(`loses nothing on the way to a ${target}, with ${kind}`, async (t) => {
      const [bodies, isAtomic, results] = [[...'abcd'], kind === 'the latest level', new Set<string>()]
      for (let share = 0; share <= 1; share += 1 / 32) {
        const test = await cutMove(t, target, kind, share)
        const moved = await test.fixture.bodies(target === 'topic' ? 'orders' : streamTopicOf('/', 's'))
        const all = [...moved, ...(await test.bodies('q'))]
        assert.deepEqual(isAtomic ? all : [...new Set(all)], bodies, `share ${share}`)
        results.add(`${moved.length} of ${all.length}`)
      }
      const repeats = isAtomic ? [] : ['1 of 5', '2 of 6', '3 of 7', '4 of 8']
      assert.deepEqual([...results], ['0 of 4', ...repeats, '4 of 4'])
    })
})

async function bodiesOfTopic(cli: Operator): Promise<string[]> {
  const [count = ''] = await cli.sees('topic status orders', 'messages')
  const { out } = await cli.run('tail', 'orders', '--from', 'now-1h', '--max', count, '--json')
  return out
    .trim()
    .split('\n')
    .flatMap((line) => JSON.parse(line).body ?? [])
}

describe('a kill of the Raft leader', () => {
  for (const command of [
    'queue move a --to-queue b --yes',
    'dlq redrive Queue:a',
    'queue move a --topic orders --yes',
  ])
    it(`does not stop ${command}, and loses and repeats nothing`, async (t) => {
      const { bodiesIn, cli, runThroughKill } = await start(t)
      const { error, exitCode } = await runThroughKill(`${command} --rate 1000`)
      assert.equal(exitCode, 0, error)
      assert.match(error, /count can be too low/)
      const moved = command.includes('--topic') ? await bodiesOfTopic(cli) : await bodiesIn('b')
      assert.deepEqual([await bodiesIn('a'), moved], [[], ALL])
    })

  it('does not stop a tail, which repeats nothing', async (t) => {
    const { cli, cluster } = await start(t)
    const tailer = new Operator(cluster)
    let asked = 0
    tailer.onRequest = ({ extFields }) => {
      if (extFields?.next !== undefined) asked++
    }
    const tailing = tailer.run('tail', 'Queue:b', '--max', '2')
    await eventually(() => asked > 0)
    await cli.does('queue send b before')
    await (await cluster.leader()).kill()
    await eventually(() => cli.does('queue send b after'))
    assert.match((await tailing).out, /^.* b before\n.* b after\n$/)
  })

  it('stops a move that could exceed --max', async (t) => {
    const { bodiesIn, runThroughKill } = await start(t)
    const { error, exitCode } = await runThroughKill('queue move a --to-queue b --max 2500 --rate 1000 --yes')
    assert.notEqual(exitCode, 0)
    assert.match(error, /rest stays in the queue/)
    assert.match(error, /count can be too low/)
    const moved = await bodiesIn('b')
    assert.ok(moved.length > 0 && moved.length <= 2000, String(moved.length))
    assert.deepEqual([...moved, ...(await bodiesIn('a'))], ALL)
  })
})
