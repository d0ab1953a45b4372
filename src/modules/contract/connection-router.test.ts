import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { SimulatedConnection } from '../../base/host/simulated/simulated-connection.ts'
import { SimulatedNetwork } from '../../base/host/simulated/simulated-net.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Connection } from '../../base/host.ts'
import { Turn } from '../../base/turn.ts'
import type { RemoteLeader } from '../../cluster/client-ports.ts'
import { CONNECTION_CAPS, ConnectionBudget } from '../../transport/connection-budget.ts'
import { PEER_LIMITS } from '../../transport/peer-link.ts'
import { Pipe } from '../../transport/pipe.ts'
import { ConnectionRouter } from './connection-router.ts'
import type { Gateway, GatewayContext, GatewayFactory } from './gateway.ts'
import { GatewaySlot } from './gateway-slot.ts'

const MEMBER = { host: '10.0.0.1', port: 8081 }
const LEADER = { host: '10.0.0.2', port: 10_912 }

/** One side of a connection, with all that it has received. */
class Side {
  readonly connection: Connection
  readonly chunks: Buffer[] = []
  isClosed = false

  constructor(connection: Connection) {
    this.connection = connection
    connection.start({
      data: (chunk) => this.chunks.push(Buffer.from(chunk)),
      drained: () => undefined,
      closed: () => {
        this.isClosed = true
      },
    })
  }

  get text(): string {
    return Buffer.concat(this.chunks).toString()
  }
}

/** A member, its own gateway, and another member that may lead. */
class Fixture {
  readonly clock = new VirtualClock(0)
  readonly budget: ConnectionBudget
  readonly member: ConnectionRouter
  readonly slot: GatewaySlot
  readonly errors: string[] = []
  load = async (): Promise<GatewayFactory> => () => this.gateway
  isRelayed = false
  /** The connections that the own gateway and the other member have got. */
  readonly own: Side[] = []
  readonly passed: Side[] = []
  waitsForLeader = true
  readonly #network = new SimulatedNetwork(this.clock, new SeededRandom(1), { slowShare: 0 })

  constructor(totalMax = 2) {
    this.budget = new ConnectionBudget(this.clock, { ...CONNECTION_CAPS, totalMax })
    const { budget, clock } = this
    const nothing = (): void => undefined
    const log = {
      debug: nothing,
      info: nothing,
      warn: nothing,
      error: (_: object, text: string) => void this.errors.push(text),
    }
    const protocol = {
      name: 'test',
      title: 'Test',
      listener: { what: 'a test', portSetting: 'testPort', resetsUnserved: true },
    }
    const slot = new GatewaySlot({ awaitsCommits: true, log, title: protocol.title, load: () => this.load() })
    this.slot = slot
    this.member = new ConnectionRouter({
      host: { clock, log },
      turn: new Turn(clock),
      budget,
      protocol,
      slot,
      group: this,
    })
    void this.#network
      .net(MEMBER.host)
      .listen(MEMBER, (connection) => this.member.accept(connection, this.isRelayed))
    void this.#network.net(LEADER.host).listen(LEADER, (connection) => this.passed.push(new Side(connection)))
  }

  get gateway(): Gateway {
    return {
      connectionCount: 0,
      accept: (connection) => void this.own.push(new Side(connection)),
      abort: () => {
        for (const { connection } of this.own) connection.destroy()
      },
      drain: async () => undefined,
    }
  }

  leader(servesRelayed = true): RemoteLeader & { isHeard: boolean } {
    const net = this.#network.net(MEMBER.host)
    const ports = { test: { address: '', directAddress: '', servesRelayed } }
    return {
      isHeard: true,
      sinceMs: 0,
      ports,
      connect: (_, done) => void net.connect(LEADER, 1000).then(done),
    }
  }

  lead(): void {
    this.slot.beginRole({} as GatewayContext)
    this.member.route('self')
  }

  /** Connects a client that sends a text at once. */
  async client(text = 'hello'): Promise<Side> {
    const made = this.#network.net('10.0.0.9').connect(MEMBER, 1000)
    const side = new Side(await this.clock.advanceUntilSettled(made, 1000))
    side.connection.write(Buffer.from(text))
    await this.pass()
    return side
  }

  async pass(ms = 50): Promise<void> {
    this.member.tick()
    await this.clock.advance(ms)
  }
}

describe('ConnectionRouter', () => {
  it('holds connections until this member leads, and closes them with its broker', async () => {
    const test = new Fixture()
    const client = await test.client()
    assert.deepEqual([test.member.connectionCount, test.budget.count], [1, 1])
    test.lead()
    await test.pass()
    assert.deepEqual([test.own[0]?.text, test.budget.count], ['hello', 0])
    test.slot.abort()
    await test.pass()
    assert.equal(client.isClosed, true)
  })

  it('resets a connection that it cannot serve, if its protocol asks for that', async (t) => {
    const destroy = t.mock.method(SimulatedConnection.prototype as Connection, 'destroy')
    const test = new Fixture()
    test.waitsForLeader = false
    await test.client()
    assert.deepEqual(destroy.mock.calls[0]?.arguments, [true])
  })

  it('holds a limited number of connections for a limited time', async () => {
    const test = new Fixture()
    const clients = [await test.client(), await test.client(), await test.client()]
    assert.deepEqual(
      clients.map(({ isClosed }) => isClosed),
      [false, false, true],
    )
    await test.pass(4000)
    await test.pass()
    assert.ok(clients.every(({ isClosed }) => isClosed))
    test.waitsForLeader = false
    assert.equal((await test.client()).isClosed, true)
    assert.equal(test.budget.count, 0)
  })

  it('passes bytes to the leader and back, also the last ones of a leader that hands over', async () => {
    const test = new Fixture()
    const client = await test.client()
    test.member.route(test.leader())
    await test.pass()
    const [passed = assert.fail()] = test.passed
    assert.equal(passed.text, 'hello')
    test.member.route(undefined)
    await test.pass()
    passed.connection.write(Buffer.from('bye'))
    passed.connection.end()
    await test.pass()
    assert.deepEqual([client.text, client.isClosed], ['bye', true])
    assert.deepEqual([test.member.connectionCount, test.budget.count], [0, 0])
  })

  it('closes the connections to a former leader that is silent or replaced', async () => {
    const test = new Fixture()
    const silent = test.leader()
    test.member.route(silent)
    const first = await test.client()
    test.member.route(undefined)
    silent.isHeard = false
    await test.pass()
    assert.equal(first.isClosed, true)
    test.member.route(test.leader())
    const second = await test.client()
    assert.equal(second.isClosed, false)
    test.member.route(test.leader())
    await test.pass()
    assert.ok([second, ...test.passed].every(({ isClosed }) => isClosed))
  })

  it('closes many connections over several turns', async (t) => {
    const test = new Fixture(100)
    const { mock } = t.mock.method(Pipe.prototype, 'end')
    test.member.route(test.leader())
    for (let count = 0; count < 100; count++) await test.client()
    test.member.route(test.leader())
    assert.ok(mock.callCount() < 100)
    await test.pass()
    assert.deepEqual([test.passed.length, test.budget.count], [100, 0])
  })

  for (const drainsProxied of [true, false])
    it(
      drainsProxied
        ? 'waits at its stop for a leader that drains'
        : 'does not wait at its stop for an older leader',
      async () => {
        const test = new Fixture()
        test.member.route({ ...test.leader(), drainsProxied })
        const client = await test.client()
        const closed = test.member.close()
        await test.pass()
        assert.equal(client.isClosed, !drainsProxied)
        await test.pass(4000)
        await closed
        assert.ok(client.isClosed)
      },
    )

  it('withdraws its call to the leader for a client that has waited too long', async () => {
    const test = new Fixture()
    const calls: Parameters<RemoteLeader['connect']>[2][] = []
    test.member.route({ ...test.leader(), connect: (_, __, isWanted) => void calls.push(isWanted) })
    await test.client()
    assert.equal(calls[0]?.(), true)
    await test.pass(4000)
    await test.pass()
    assert.equal(calls[0]?.(), false)
  })

  it('sends nothing to a leader without the protocol', async () => {
    const test = new Fixture()
    test.member.route(test.leader(false))
    assert.deepEqual([(await test.client()).isClosed, test.passed], [true, []])
  })

  it('never passes a relayed connection on again', async () => {
    const test = new Fixture()
    test.isRelayed = true
    test.member.route(test.leader())
    assert.deepEqual([(await test.client()).isClosed, test.passed, test.budget.count], [true, [], 0])
  })

  it('loads the gateway for the first client, and again for the next one after a failure', async () => {
    const test = new Fixture()
    const { load } = test
    test.load = () => Promise.reject(new Error('no file'))
    test.lead()
    await test.pass()
    assert.equal(test.errors.length, 0)
    assert.deepEqual([(await test.client()).isClosed, test.errors.length], [true, 1])
    test.load = load
    await test.client()
    assert.equal(test.own[0]?.text, 'hello')
  })

  it('creates no gateway for a role that ends while the code loads, and passes its clients on', async () => {
    const test = new Fixture()
    test.load = () => new Promise((resolve) => test.clock.after(500, () => resolve(() => test.gateway)))
    test.lead()
    await test.client()
    test.slot.abort()
    test.member.route(test.leader())
    await test.pass(1000)
    assert.deepEqual([test.slot.gateway, test.own, test.passed[0]?.text], [undefined, [], 'hello'])
  })

  for (const reader of ['client', 'leader'] as const)
    it(`stops reading while the ${reader} does not read, and loses nothing [sweep]`, async () => {
      const test = new Fixture()
      test.member.route(test.leader())
      const client = await test.client('')
      const [passed = assert.fail()] = test.passed
      const [from, to] = reader === 'client' ? [passed, client] : [client, passed]
      const parts = Array.from({ length: 80 }, (_, index) => Buffer.alloc(256 * 1024, index))
      to.connection.pause()
      for (const part of parts) {
        from.connection.write(part)
        await test.pass(5)
      }
      const keptBytes = 80 * 256 * 1024 - from.connection.bufferedBytes
      assert.ok(keptBytes < PEER_LIMITS.unreadBytesMax + 2 * 1024 * 1024, `${keptBytes} bytes`)
      to.connection.resume()
      await test.pass(1000)
      assert.ok(Buffer.concat(to.chunks).equals(Buffer.concat(parts)))
    })
})
