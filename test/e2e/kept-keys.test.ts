import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { Client } from '#ternmq/client/index.ts'
import { Code } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import { TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { message } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { eventually } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { FaultLog } from '../harness/test-system.ts'

const topic = 'orders'
const KEYS = ['0', '1', '2', '3', '4', '5']

async function start(t: TestContext, sizes: Readonly<Record<string, number>>): Promise<JoinedCluster> {
  const cluster = await JoinedCluster.start(t, sizes, { grpcServerPort: '0' })
  await cluster.cli.json('topic', 'create', topic, '--queues', '2')
  const { admin } = await cluster.client()
  await eventually(async () => (await admin.queues(topic)).length === 2 * Object.keys(sizes).length)
  return cluster
}

/** The queue of each key, or the error of its send. */
function placesOf(client: Client): Promise<string[]> {
  const producer = client.producer({ timeoutMs: 600 })
  return Promise.all(
    KEYS.map((hashKey) =>
      producer.send({ topic, body: 'x' }, { hashKey }).then(
        ({ queue }) => `${queue.brokerName}/${queue.queueId}`,
        (error: Error) => error.message,
      ),
    ),
  )
}

describe('a key keeps its queue', () => {
  it('while its group is down, until the group is removed', async (t) => {
    const cluster = await start(t, { a: 1, b: 1 })
    const before = await eventually(async () => {
      const places = await placesOf(await cluster.client())
      return places.every((place) => /^[ab]\/\d$/.test(place)) && places
    })
    await cluster.stop('b')
    const client = await cluster.client()
    const failed =
      'the chosen queue of topic orders is on b, which has no master. If it is gone for good, run ternmq cluster remove-group b, or without a catalogue ternmq namesrv wipe-write b'
    assert.deepEqual(
      await placesOf(client),
      before.map((place) => (place.startsWith('b') ? failed : place)),
    )
    const [producer, sequenced] = [client.producer(), client.sequencedProducer()]
    for (let count = 0; count < 4; count++) {
      await Promise.all([producer, sequenced].map((each) => each.send({ topic, body: 'without a key' })))
      await producer.sendOneway({ topic, body: 'one way' })
    }
    assert.match((await cluster.cli.run('topic', 'route', topic)).out, /^b\b.* 0 +2 +-?W/m)

    await cluster.cli.json('cluster', 'remove-group', 'b', '--accept-loss', '--yes')
    await eventually(async () => (await client.admin.route(topic)).orderTopicConf === undefined)
  })

  it('as a message group of gRPC, also at a broker that has never reached its group', async (t) => {
    const cluster = await start(t, { a: 1, b: 1 })
    const send = async (): Promise<(number | undefined)[]> => {
      const at = cluster.leader('a').system?.listeners?.port('grpc').advertised ?? assert.fail()
      const client = new TestGrpcClient(await new RealNet(new FaultLog()).connect(at, 30_000))
      t.after(() => client.destroy())
      const codes = []
      for (const messageGroup of KEYS) {
        const messages = [message('fifo', messageGroup, { messageGroup })]
        codes.push((await client.ask('SendMessage', { messages })).status?.code)
      }
      return codes
    }
    await cluster.cli.json('topic', 'create', 'fifo', '--queues', '2', '--attributes', '+message.type=FIFO')
    const { admin } = await cluster.client()
    await eventually(async () => (await admin.queues('fifo')).length === 4)
    await cluster.stop('b')
    const during = await send()
    await cluster.start('b')
    await eventually(async () => (await send()).every((code) => code === Code.OK))
    const onA = new Set(storedMessages(cluster.broker('a'), 'fifo').map(({ text }) => text))
    const onB = new Set(storedMessages(cluster.broker('b'), 'fifo').map(({ text }) => text))
    assert.ok(onA.size > 0 && onB.size > 0 && onA.size + onB.size === KEYS.length, `${[...onA]}; ${[...onB]}`)
    assert.deepEqual(
      during.map((code) => code === Code.OK),
      KEYS.map((key) => onA.has(key)),
    )
  })

  it('while its Raft group has no majority, until an operator takes it out [sweep]', async (t) => {
    const cluster = await start(t, { a: 1, b: 3 })
    const before = await placesOf(await cluster.client())
    const leader = cluster.leader('b')
    const [last, other] = cluster.members('b').filter((member) => member !== leader)
    await Promise.all([leader.crash(), other?.crash()])
    const client = await cluster.client()
    const during = await placesOf(client)
    assert.deepEqual(
      during.map((place, at) => place === before[at]),
      before.map((place) => place.startsWith('a')),
    )
    assert.ok(
      during.every((place, at) => place === before[at] || !/^[ab]\/\d$/.test(place)),
      String(during),
    )

    assert.match((await cluster.cli.run('broker', 'replication', '--broker', 'b')).error, /no leader/)

    await last?.stop()
    await cluster.cli.json('namesrv', 'wipe-write', 'b')
    assert.ok((await placesOf(await cluster.client())).every((place) => place.startsWith('a/')))
  })
})
