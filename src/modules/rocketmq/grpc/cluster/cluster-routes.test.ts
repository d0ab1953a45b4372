import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../../../base/errors.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { Role } from '../../../../broker/role.ts'
import { TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { PeerCalls } from '../../../../cluster/peer-calls.ts'
import { PlacementCache } from '../../../../cluster/placements.ts'
import { encodeTopicRouteData } from '../../../../protocol/body/topic-route-data.ts'
import {
  type CommandParts,
  EMPTY_BODY,
  type RemotingCommand,
} from '../../../../protocol/frame/remoting-command.ts'
import { Request, type Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { GRPC_CALL, GRPC_ROUTE } from '../../model/bodies/grpc-calls.ts'
import type { BrokerRoute } from '../grpc-parts.ts'
import { ClusterRoutes } from './cluster-routes.ts'
import { OwnRoute } from './own-route.ts'

const NAMESRV = 'namesrv:9876'

interface Member {
  readonly test: ModuleFixture
  readonly grpc: OwnRoute
  readonly calls: PeerCalls
  readonly routes: ClusterRoutes
}

/** Brokers in virtual time, and a NameServer that reads their tables. A request takes 5 ms. */
class Cluster {
  readonly clock = new VirtualClock(TEST_START_MS)
  readonly warnings: string[] = []
  /** By address. */
  readonly members = new Map<string, Member>()
  /** Addresses that do not respond, or respond with this code. */
  readonly faults = new Map<string, number | 'silent'>()
  /** Addresses that the NameServer does not list, and brokers whose write permission it has removed. */
  readonly unlisted = new Set<string>()
  readonly wiped = new Set<string>()
  readonly codes: number[] = []
  orderTopicConf = ''
  readonly #t: TestContext

  constructor(t: TestContext) {
    this.#t = t
  }

  add(address: string, settings: Partial<BrokerSettings & Role> = {}): Member {
    const [host = ''] = address.split(':')
    const nothing = (): void => undefined
    const warn = (_: object, text: string): void => void this.warnings.push(text)
    const test = ModuleFixture.open({
      host: testHost(undefined, this.clock, { debug: nothing, info: nothing, warn, error: warn }),
      settings: { brokerName: host, ...settings },
    })
    this.#t.after(() => test.close())
    const client = { invoke: this.#invoke }
    const calls = new PeerCalls(this.clock, client)
    const grpc = new OwnRoute(test.broker, calls)
    const running = { host, port: 8081 }
    grpc.ports = () => ({ addresses: [running], running })
    const placements = new PlacementCache(test.host, client, [NAMESRV])
    const member = { test, grpc, calls, routes: new ClusterRoutes(test.broker, { calls, placements }, grpc) }
    this.members.set(address, member)
    return member
  }

  /** Fails if the route takes longer. */
  routeAt({ routes }: Member, topic: string, withinMs = 1100): Promise<readonly BrokerRoute[]> {
    return this.clock.advanceUntilSettled(routes.routeOf(topic), withinMs)
  }

  /** Returns the hosts of the route after the caches have expired. */
  async hostsAt(member: Member, topic = 'orders'): Promise<string[]> {
    await this.clock.advance(3000)
    return hostsOf(await this.routeAt(member, topic))
  }

  readonly #invoke = async (
    address: string,
    { body = EMPTY_BODY, code, extFields = {} }: Omit<CommandParts, 'opaque'>,
    timeoutMs: number,
  ): Promise<RemotingCommand> => {
    const fault = this.faults.get(address)
    this.codes.push(code)
    await new Promise<void>((resolve) => void this.clock.after(fault === 'silent' ? timeoutMs : 5, resolve))
    if (fault === 'silent') throw new MqError('timeout', 'no response')
    const command = { code, opaque: 0, flag: 0, language: 0, version: 0, extFields, body, remark: undefined }
    const request = new Request(command, { id: 1, address: '10.0.0.9:1', isLocal: false })
    const response = fault === undefined ? await this.#respond(address, request) : { code: fault }
    return { ...command, code: ResponseCode.SUCCESS, ...response }
  }

  async #respond(address: string, request: Request): Promise<Response> {
    const calls = this.members.get(address)?.calls
    if (calls && request.code === GRPC_ROUTE.code) return calls.respond(GRPC_ROUTE, request)
    if (calls) return calls.respond(GRPC_CALL, request)
    const having = [...this.members]
      .map(([at, { test }]) => ({
        at,
        ...test.broker.settings,
        ...test.broker.role,
        topic: test.broker.topics.get(request.text('topic')),
      }))
      .filter(({ at, topic }) => topic && !this.unlisted.has(at))
    if (having.length === 0) return { code: ResponseCode.TOPIC_NOT_EXIST }
    const names = [...new Set(having.map(({ brokerName }) => brokerName))]
    const brokerDatas = names.map((name) => {
      const own = having.filter(({ brokerName }) => brokerName === name)
      const brokerAddrs = new Map(own.map(({ at, brokerId }) => [brokerId, at]))
      return { cluster: 'TestCluster', brokerName: name, brokerAddrs, enableActingMaster: false }
    })
    const queueDatas = names.map((brokerName) => ({
      ...{ brokerName, readQueueNums: 1, writeQueueNums: 1, topicSysFlag: 0 },
      perm: this.wiped.has(brokerName) ? 4 : 6,
    }))
    const route = {
      brokerDatas,
      queueDatas,
      filterServerTable: new Map(),
      orderTopicConf: this.orderTopicConf,
    }
    return { body: encodeTopicRouteData(route, 'strict') }
  }
}

function hostsOf(routes: readonly BrokerRoute[]): string[] {
  return routes.flatMap(({ addresses }) => addresses.map(({ host }) => host))
}

/** Three brokers. The first two have the topic `orders`. */
function start(t: TestContext): { cluster: Cluster; a: Member; b: Member; c: Member } {
  const cluster = new Cluster(t)
  const [a, b, c] = [cluster.add('a:1'), cluster.add('b:1'), cluster.add('c:1')]
  a.test.topic('orders', 2)
  b.test.topic('orders', 3)
  return { cluster, a, b, c }
}

describe('ClusterRoutes', () => {
  it('returns the same brokers everywhere, and creates no topic that one has', async (t) => {
    const { cluster, a, b, c } = start(t)
    cluster.wiped.add('b')
    const expected = [['a', 2, 6] as const, ['b', 3, 4] as const].map(([host, count, perm]) => ({
      ...{ brokerName: host, addresses: [{ host, port: 8081 }], running: { host, port: 8081 } },
      ...{ readQueueNums: count, writeQueueNums: count, perm, messageType: 'NORMAL' },
    }))
    for (const member of [a, b, c]) assert.deepEqual(await cluster.routeAt(member, 'orders'), expected)
    assert.ok(cluster.codes.includes(RequestCode.TERN_GET_GRPC_ROUTE))
  })

  it('shows its own changes at once, and renews those of others without waiting', async (t) => {
    const { cluster, a, b } = start(t)
    const counts = async (): Promise<number[]> =>
      (await a.routes.routeOf('orders')).map(({ writeQueueNums }) => writeQueueNums)
    const first = await cluster.routeAt(a, 'orders')
    assert.equal(await a.routes.routeOf('orders'), first)
    a.test.topic('orders', 5)
    b.test.topic('orders', 6)
    assert.deepEqual(await counts(), [5, 3])
    await cluster.clock.advance(1000)
    assert.deepEqual(await counts(), [5, 3])
    await cluster.clock.advance(20)
    assert.deepEqual(await counts(), [5, 6])
  })

  it('creates a topic on all brokers that allow it before any client gets a route', async (t) => {
    const { cluster, a, b } = start(t)
    cluster.add('d:1', { autoCreateTopicEnable: false })
    for (let laterMs = 0; laterMs <= 20; laterMs += 2) {
      const topic = `new-${laterMs}`
      const first = a.routes.routeOf(topic)
      await cluster.clock.advance(laterMs)
      const second = await cluster.routeAt(b, topic)
      await cluster.clock.advance(50)
      assert.deepEqual(hostsOf(second), ['a', 'b', 'c'], topic)
      assert.deepEqual(await first, second)
      assert.ok(second.every(({ messageType }) => messageType === 'MIXED'))
    }
  })

  it('completes a topic whose creation has reached only some brokers', async (t) => {
    const { cluster, a, b } = start(t)
    await a.grpc.create('new')
    assert.deepEqual(await cluster.hostsAt(b, 'new'), ['a', 'b', 'c'])
  })

  it('creates no topic of a group, but finds it as soon as it exists [sweep]', async (t) => {
    const { cluster, a, b } = start(t)
    assert.deepEqual(await cluster.routeAt(a, '%DLQ%billing'), [])
    b.test.broker.topics.ensure('%DLQ%billing', {})
    assert.deepEqual(hostsOf(await cluster.routeAt(a, '%DLQ%billing')), ['b'])
    await assert.rejects(cluster.routeAt(a, 'a b'), { kind: 'invalidParameter' })
  })

  it('keeps a silent broker as long as the NameServer lists it', async (t) => {
    const { cluster, a, b, c } = start(t)
    b.test.topic('only-b')
    await cluster.hostsAt(a)
    cluster.faults.set('b:1', 'silent')
    assert.deepEqual([await cluster.hostsAt(a), await cluster.hostsAt(c)], [['a', 'b'], ['a']])
    await assert.rejects(cluster.hostsAt(a, 'only-b'), { kind: 'busy', message: /^b may have topic only-b/ })
    assert.deepEqual(hostsOf(await cluster.routeAt(a, 'new', 1600)), ['a', 'c'])
    assert.deepEqual(await cluster.hostsAt(a, 'new'), ['a', 'c'])
    cluster.unlisted.add('b:1')
    assert.deepEqual(await cluster.hostsAt(a), ['a'])
  })

  it('keeps the brokers that a restarted NameServer does not list yet, and creates no topic again', async (t) => {
    const { cluster, a, b } = start(t)
    b.test.topic('only-b')
    await cluster.hostsAt(a)
    for (const address of cluster.members.keys()) cluster.unlisted.add(address)
    assert.deepEqual([await cluster.hostsAt(a), await cluster.hostsAt(a, 'only-b')], [['a', 'b'], ['b']])
    cluster.unlisted.delete('a:1')
    assert.deepEqual([await cluster.hostsAt(a), await cluster.hostsAt(a, 'only-b')], [['a', 'b'], ['b']])
    assert.equal(a.test.broker.topics.get('only-b'), undefined)
  })

  it('keeps the queues of a group that is down while a restarted NameServer lists no broker', async (t) => {
    const { cluster, a } = start(t)
    cluster.orderTopicConf = 'a:2;b:3;down:2'
    await cluster.hostsAt(a)
    for (const address of cluster.members.keys()) cluster.unlisted.add(address)
    await cluster.hostsAt(a)
    assert.deepEqual(
      a.routes.unavailableOf('orders').map(({ brokerName }) => brokerName),
      ['down'],
    )
  })

  it('asks the brokers of other topics while the NameServer is down', async (t) => {
    const { cluster, a, b } = start(t)
    for (const { test } of [a, b]) test.topic('rare')
    await cluster.hostsAt(a)
    cluster.faults.set(NAMESRV, 'silent')
    assert.deepEqual(hostsOf(await cluster.routeAt(a, 'rare', 2600)), ['a', 'b'])
  })

  it('uses what it knows while the NameServer is silent, and creates nothing', async (t) => {
    const { cluster, a, b, c } = start(t)
    await cluster.hostsAt(a)
    cluster.faults.set(NAMESRV, 'silent')
    assert.deepEqual(await cluster.hostsAt(a), ['a', 'b'])
    assert.deepEqual(hostsOf(await cluster.routeAt(b, 'orders', 2600)), ['b'])
    const refusal = { kind: 'busy', message: /^no NameServer returns .* within 2500 ms/ }
    await assert.rejects(cluster.routeAt(c, 'orders', 2600), refusal)
    assert.equal(c.test.broker.topics.get('orders'), undefined)
  })

  for (const [code, reason] of [
    [ResponseCode.REQUEST_CODE_NOT_SUPPORTED, /it has no gRPC port/],
    [ResponseCode.NO_PERMISSION, /innerClientAuthenticationCredentials/],
    [undefined, /its gRPC port is off/],
  ] as const)
    it(`leaves out a broker with one warning: ${reason.source}`, async (t) => {
      const { cluster, a, b } = start(t)
      b.test.topic('only-b')
      if (code === undefined) b.grpc.ports = () => undefined
      else cluster.faults.set('b:1', code)
      assert.deepEqual([await cluster.hostsAt(a), await cluster.hostsAt(a, 'new')], [['a'], ['a', 'c']])
      assert.equal(b.test.broker.topics.get('new'), undefined)
      await assert.rejects(cluster.hostsAt(a, 'only-b'), { kind: 'notSupported', message: /is on b,/ })
      assert.equal(cluster.warnings.length, 1)
      assert.match(cluster.warnings[0] ?? '', reason)
    })

  it('returns the master at a slave, and says when there is none', async (t) => {
    const { cluster, a } = start(t)
    const slave = cluster.add('s:1', { brokerName: 'b', brokerId: 1, isSlave: true })
    slave.test.topic('orders')
    assert.deepEqual(await cluster.hostsAt(slave), ['a', 'b'])
    assert.deepEqual(await cluster.hostsAt(slave, 'new'), ['a', 'b', 'c'])
    cluster.unlisted.add('b:1')
    assert.deepEqual(await cluster.hostsAt(a), ['a'])
    for (const address of ['a:1', 'b:1']) cluster.faults.set(address, 'silent')
    cluster.unlisted.add('a:1')
    await assert.rejects(cluster.hostsAt(slave), { kind: 'busy', message: /finds no master/ })
  })

  it('asks another member if the NameServer lists a silent one as the master', async (t) => {
    const { cluster, a } = start(t)
    cluster.add('next:1', { brokerName: 'b', brokerId: 1 }).test.topic('orders')
    cluster.faults.set('b:1', 'silent')
    assert.deepEqual(await cluster.hostsAt(a), ['a', 'next'])
  })

  it('passes calls on in their order', async (t) => {
    const { cluster, a, b } = start(t)
    const got: string[] = []
    b.calls.serve(GRPC_CALL, async ({ address, body, method, queueId }) => {
      got.push(`${method} ${address} ${queueId} ${body}`)
      return Buffer.from(`${body}!`)
    })
    const forward = (brokerName: string, text: string): Promise<Buffer> =>
      a.routes.forward(
        { brokerName, topic: 'orders' },
        { method: 'SendMessage', address: '10.0.0.7:5', queueId: 2, body: Buffer.from(text) },
      )
    const all = await cluster.clock.advanceUntilSettled(
      Promise.all([forward('b', 'x'), forward('b', 'y')]),
      100,
    )
    assert.deepEqual(all.map(String), ['x!', 'y!'])
    assert.deepEqual(got, ['SendMessage 10.0.0.7:5 2 x', 'SendMessage 10.0.0.7:5 2 y'])
    assert.equal(cluster.codes.at(-1), RequestCode.TERN_FORWARD_GRPC_CALL)
    await assert.rejects(forward('c', 'z'), { kind: 'notFound' })
    cluster.faults.set('b:1', ResponseCode.SYSTEM_BUSY)
    await assert.rejects(cluster.clock.advanceUntilSettled(forward('b', 'z'), 100), { kind: 'busy' })
  })
})
