import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClientTls, Connection, ServerTls } from '../../host.ts'
import { testPem } from '../test-kit/test-pem.ts'
import { SeededRandom } from './seeded-random.ts'
import { SimulatedNetwork, type SimulatedNetworkOptions } from './simulated-net.ts'
import { VirtualClock } from './virtual-clock.ts'

const A = '10.0.0.1'
const B = '10.0.0.2'

/** Creates two machines with one connection from A to B, and records the events of both ends. */
async function connectedHosts(seed = 1, options: SimulatedNetworkOptions = {}) {
  const clock = new VirtualClock(0)
  const network = new SimulatedNetwork(clock, new SeededRandom(seed), options)
  const received = { near: '', far: '', chunks: [] as number[], closed: [] as string[] }
  const accepted: Connection[] = []
  await network.net(B).listen({ host: '0.0.0.0', port: 10911 }, (connection) => {
    accepted.push(connection)
    connection.start({
      data: (chunk) => {
        received.far += chunk
        received.chunks.push(chunk.length)
      },
      drained: () => undefined,
      closed: (error) => received.closed.push(`far: ${error?.message ?? 'end'}`),
    })
  })
  const connecting = network.net(A).connect({ host: B, port: 10911 }, 3000)
  await clock.advance(200)
  const near = await connecting
  near.start({
    data: (chunk) => {
      received.near += chunk
    },
    drained: () => undefined,
    closed: (error) => received.closed.push(`near: ${error?.message ?? 'end'}`),
  })
  const [far] = accepted
  assert.ok(far)
  return { clock, network, received, near, far }
}

describe('TLS in a SimulatedNetwork', () => {
  const trusted = testPem('ca.pem')
  const credentials = { certificate: testPem('server.pem'), trusted }
  const server: ServerTls = { mode: 'permissive', clientAuth: 'none', credentials }

  /** Whether server and client have verified each other, or why the server has no connection. */
  async function outcome(tls: ServerTls | undefined, client: ClientTls | undefined): Promise<unknown> {
    const clock = new VirtualClock(0)
    const network = new SimulatedNetwork(clock, new SeededRandom(1))
    const accepted: Connection[] = []
    const at = { host: B, port: 8081 }
    await network
      .net(B)
      .secured({ server: tls })
      .listen(at, (connection) => accepted.push(connection))
    const result = network
      .net(A)
      .secured({ client })
      .connect(at, 3000)
      .then(
        (near) => (accepted[0] ? [accepted[0].isVerified, near.isVerified] : 'closed'),
        (error: Error) => error.message.replace(/.*: /, ''),
      )
    await clock.advance(1000)
    return result
  }

  it('serves plain connections unless TLS is enforced', async () => {
    assert.deepEqual(await outcome(server, undefined), [false, false])
    assert.equal(await outcome({ ...server, mode: 'enforcing' }, undefined), 'closed')
  })

  it('verifies the certificates of both sides', async () => {
    const client = { verifiesServer: true, credentials: { trusted } }
    const signed = { ...client, credentials: { trusted, certificate: testPem('client.pem') } }
    assert.deepEqual(await outcome({ ...server, mode: 'enforcing' }, client), [false, true])
    assert.deepEqual(await outcome({ ...server, clientAuth: 'optional' }, signed), [true, true])
    assert.deepEqual(await outcome(server, { verifiesServer: false, credentials: {} }), [false, false])
    assert.equal(
      await outcome(server, { ...client, credentials: {} }),
      'the certificate of the server is not trusted',
    )
    assert.equal(
      await outcome({ ...server, clientAuth: 'require' }, client),
      'the client has no trusted certificate',
    )
    assert.equal(await outcome(undefined, client), 'the server has no TLS')
  })
})

describe('SimulatedNetwork', () => {
  it('delays data, splits writes and joins data that arrives together', async () => {
    const { clock, received, near } = await connectedHosts(1, {
      delayMsMin: 1,
      delayMsMax: 2,
      slowShare: 0,
      cutShare: 0.5,
    })
    const startMs = clock.monoMs()
    for (let part = 0; part < 20; part++) near.write(Buffer.from('0123456789'))
    assert.equal(await clock.advanceUntil(() => received.far.length > 0, 10), true)
    assert.ok(clock.monoMs() - startMs >= 1)
    await clock.advance(10)
    assert.equal(received.far, '0123456789'.repeat(20))
    assert.ok(received.chunks.some((length) => length % 10 !== 0))
    assert.ok(received.chunks.some((length) => length > 10))
  })

  it('behaves the same for the same seed', async () => {
    const trace = async (seed: number): Promise<unknown> => {
      const { clock, received, near, far } = await connectedHosts(seed)
      for (let part = 0; part < 50; part++) near.write(Buffer.alloc(part * 7))
      far.write(Buffer.from('x'))
      await clock.advanceUntil(() => received.far.length === 7 * 25 * 49, 1000)
      return [clock.monoMs(), received.chunks]
    }
    assert.deepEqual(await trace(5), await trace(5))
    assert.notDeepEqual(await trace(5), await trace(6))
  })

  it('holds data during a partition, and delivers all of it afterwards', async () => {
    const { clock, network, received, near, far } = await connectedHosts()
    network.partition(A, B)
    near.write(Buffer.from('question'))
    far.write(Buffer.from('answer'))
    await clock.advance(60_000)
    assert.deepEqual([received.near, received.far], ['', ''])
    network.heal(A, B)
    await clock.advance(200)
    assert.deepEqual([received.near, received.far], ['answer', 'question'])
  })

  it('can interrupt one direction only', async () => {
    const { clock, network, received, near, far } = await connectedHosts()
    network.cut(A, B)
    near.write(Buffer.from('question'))
    far.write(Buffer.from('answer'))
    await clock.advance(1000)
    assert.deepEqual([received.near, received.far], ['answer', ''])
    network.healAll()
    await clock.advance(200)
    assert.equal(received.far, 'question')
  })

  it('times out when connecting over an interrupted path, and succeeds if it recovers in time', async () => {
    const { clock, network } = await connectedHosts()
    network.partition(A, B)
    const net = network.net(A)
    const late = assert.rejects(net.connect({ host: B, port: 10911 }, 3000), {
      kind: 'timeout',
      message: `could not connect to ${B}:10911 within 3000 ms`,
    })
    const inTime = net.connect({ host: B, port: 10911 }, 30_000)
    await clock.advance(5000)
    await late
    network.heal(A, B)
    await clock.advance(2000)
    assert.equal((await inTime).remote.host, B)
    await clock.advance(30_000)
    assert.equal(clock.timerCount, 0)
  })

  it('refuses connections without a listener, or on request', async () => {
    const { clock, network } = await connectedHosts()
    const net = network.net(A)
    const refused = { kind: 'connectionLost', message: /^could not connect to .*: ECONNREFUSED$/ }
    const nobody = assert.rejects(net.connect({ host: B, port: 1 }, 3000), refused)
    network.refuse(B, true)
    const recorded = assert.rejects(net.connect({ host: B, port: 10911 }, 3000), refused)
    await clock.advance(200)
    await Promise.all([nobody, recorded])
    network.refuse(B, false)
    const connecting = net.connect({ host: B, port: 10911 }, 3000)
    await clock.advance(200)
    await connecting
  })

  it('resets connections at any byte', async () => {
    const lengths = new Set<number>()
    for (let seed = 1; seed <= 20; seed++) {
      const { clock, network, received, near } = await connectedHosts(seed)
      near.write(Buffer.alloc(100_000))
      network.reset(A, B)
      assert.equal(received.closed.length, 0)
      await clock.advance(0)
      assert.deepEqual(
        received.closed.map((text) => text.includes('ECONNRESET')),
        [true, true],
      )
      lengths.add(received.far.length)
      assert.equal(near.write(Buffer.from('x')), true)
    }
    assert.ok(lengths.size > 10)
  })

  it('calls no events of a killed process, and delivers its last bytes and the end to the peer', async () => {
    const { clock, network, received, near, far } = await connectedHosts()
    far.write(Buffer.from('last words'))
    near.write(Buffer.from('unheard'))
    network.kill(B)
    await clock.advance(5000)
    assert.deepEqual([received.near, received.far], ['last words', ''])
    assert.deepEqual(received.closed, ['near: end'])
    const again = assert.rejects(network.net(A).connect({ host: B, port: 10911 }, 3000), {
      kind: 'connectionLost',
    })
    await clock.advance(200)
    await again
    await network.net(B).listen({ host: B, port: 10911 }, () => undefined)
    assert.equal(clock.timerCount, 0)
  })

  it('reports the closed peer to a paused writer', async () => {
    const { clock, network, received, near } = await connectedHosts()
    near.pause()
    network.kill(B)
    await clock.advance(1000)
    assert.deepEqual(received.closed, [])
    near.write(Buffer.from('anybody there'))
    await clock.advance(500)
    assert.match(received.closed.join(), /near: ECONNRESET/)
  })

  it('loses data on destroy that the kernel had not taken', async () => {
    const { clock, received, near } = await connectedHosts(1, { bufferBytesMax: 1000, cutShare: 0 })
    near.write(Buffer.alloc(800))
    assert.equal(near.write(Buffer.alloc(700)), false)
    assert.equal(near.bufferedBytes, 500)
    near.destroy()
    await clock.advance(500)
    assert.equal(received.far.length, 1000)
    assert.deepEqual(received.closed.sort(), ['far: end', 'near: end'])
  })

  it('closes after a while even if the peer never reads', async () => {
    const { clock, received, near, far } = await connectedHosts()
    far.pause()
    near.end()
    await clock.advance(2000)
    assert.deepEqual(received.closed, ['near: end'])
  })

  it('does not listen on the address of another machine', async () => {
    const { network } = await connectedHosts()
    await assert.rejects(
      network.net(A).listen({ host: B, port: 0 }, () => undefined),
      { kind: 'badSetting' },
    )
  })
})
