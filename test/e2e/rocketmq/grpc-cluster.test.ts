import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { Endpoint } from '#ternmq/base/host.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import {
  signedBy,
  TestGrpcClient,
  type TestHeaders,
} from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import {
  assertStatus,
  message,
  messagesIn,
  receiveRequest,
} from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { until } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import type { RaftMember } from '../../harness/raft-member.ts'
import { FaultLog, TestSystem } from '../../harness/test-system.ts'

const topic = { name: 'orders' }
const GRPC = { grpcServerPort: '0' }

async function connect(
  t: TestContext,
  at: Endpoint | undefined,
  headers?: TestHeaders,
): Promise<TestGrpcClient> {
  const client = new TestGrpcClient(
    await new RealNet(new FaultLog()).connect(at ?? assert.fail(), 30_000),
    headers,
  )
  t.after(() => client.destroy())
  return client
}

function addressOf(member: RaftMember): Endpoint {
  return member.system?.listeners?.port('grpc').advertised ?? assert.fail(`${member.name} has no gRPC port`)
}

/** The addresses of each broker in a route. Empty if the route is refused. */
async function routeAt(client: TestGrpcClient, name = topic.name): Promise<Endpoint[][]> {
  const { messageQueues } = await client.ask('QueryRoute', { topic: { name } })
  return messageQueues
    .filter(({ id }) => id === 0)
    .map(({ broker }) => broker?.endpoints?.addresses.map(({ host, port }) => ({ host, port })) ?? [])
}

async function send(client: TestGrpcClient, body: string, messageGroup?: string): Promise<void> {
  const messages = [message(topic.name, body, messageGroup === undefined ? {} : { messageGroup })]
  assertStatus((await client.ask('SendMessage', { messages })).status, 'OK')
}

describe('5.x clients of several brokers', () => {
  it('find all of them, and a message group stays at one whichever broker gets it', async (t) => {
    const settings = {
      ...{ ...GRPC, authenticationEnabled: 'true', authorizationEnabled: 'true' },
      initAuthenticationUser: '{"username":"root","password":"root-secret"}',
      innerClientAuthenticationCredentials: '{"accessKey":"inner","secretKey":"inner-secret"}',
    }
    const test = await TestSystem.start(t, { settings })
    await test.addBroker('other')
    const headers = signedBy('root', 'root-secret')
    const route = await routeAt(await connect(t, test.grpcAddress, headers))
    assert.equal(route.length, 2)
    const clients = await Promise.all(route.map(([address]) => connect(t, address, headers)))
    for (const [index, client] of clients.entries()) {
      assert.deepEqual(await routeAt(client), route)
      for (let group = 0; group < 16; group++) await send(client, `${group} ${index}`, `group-${group}`)
    }
    const own = storedMessages(test.broker as Broker, topic.name).map(({ text }) => text)
    const groups = own.filter((text) => text.endsWith(' 0')).map((text) => text.slice(0, -2))
    assert.ok(groups.length > 0 && groups.length < 16, own.join())
    assert.deepEqual(own, [...groups.map((group) => `${group} 0`), ...groups.map((group) => `${group} 1`)])
  })

  it('get the address of the master from a slave', async (t) => {
    const test = await TestSystem.start(t, { settings: GRPC })
    const slave = await test.startSlave()
    assert.deepEqual(await routeAt(await connect(t, slave.grpcAddress)), [[test.grpcAddress]])
  })
})

describe('5.x clients of a Raft group', () => {
  it('get all members, use any of them, and connect again after a crash of the leader', async (t) => {
    const group = await RaftGroup.start(t, 3, GRPC)
    const route = [group.members.map(addressOf)]
    const { follower } = group
    const client = await connect(t, addressOf(follower))
    assert.deepEqual(await routeAt(client), route)
    await send(client, 'before')
    await group.leader?.crash()
    await until(() => client.isClosed)
    await group.settled()
    const next = await connect(t, addressOf(follower))
    await send(next, 'after')
    assert.deepEqual(await routeAt(next), route)
    assert.deepEqual(group.leader?.texts().sort(), ['after', 'before'])
  })

  it('get another list than their endpoints, and lose the connection for that lookup', async (t) => {
    const group = await RaftGroup.start(t, 3, GRPC)
    const client = await connect(t, addressOf(group.follower), { 'x-mq-language': 'JAVA' })
    const endpoints = { addresses: group.members.map(addressOf) }
    const { messageQueues } = await client.ask('QueryRoute', { topic, endpoints })
    assert.equal(messageQueues[0]?.broker?.endpoints?.addresses.length, 2)
    await until(() => client.isClosed)
  })

  it('get the end of their long polls at a hand-over, and are asked to connect again', async (t) => {
    const group = await RaftGroup.start(t, 3, GRPC)
    await group.topic()
    const [leader, { follower }] = [await group.settled(), group]
    const clients = await Promise.all([leader, follower].map((member) => connect(t, addressOf(member))))
    const longPollingTimeout = { seconds: 20, nanos: 0 }
    const polls = clients.map((client) =>
      client.post('ReceiveMessage', receiveRequest('billing', topic.name, { longPollingTimeout })),
    )
    for (const client of clients) await routeAt(client)
    await group.transfer(follower)
    for (const poll of polls) assert.deepEqual([(await poll.ended).grpcStatus, messagesIn(poll)], [0, []])
    await until(() => clients.every(({ isClosed }) => isClosed))
    await group.settled()
    await send(await connect(t, addressOf(leader)), 'through the former leader')
  })

  it('get no response from a leader that is cut off', async (t) => {
    const group = await RaftGroup.start(t, 3, GRPC)
    const leader = await group.settled()
    const client = await connect(t, addressOf(leader))
    await routeAt(client)
    group.isolate(leader)
    const calls = [
      client.post('SendMessage', { messages: [message(topic.name)] }),
      client.post('QueryRoute', { topic: { name: 'not-committed' } }),
    ]
    await until(() => client.isClosed)
    for (const { responses } of calls) assert.deepEqual(responses, [])
    group.heal()
  })
})
