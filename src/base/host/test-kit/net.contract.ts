import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../errors.ts'
import type { Connection, Endpoint, Net } from '../../host.ts'
import { randomBelow } from '../simulated/random-range.ts'
import { SeededRandom } from '../simulated/seeded-random.ts'

/** Two machines, or the same machine twice, that can connect to each other. */
export interface NetSetup {
  readonly client: Net
  readonly server: Net
  /** Address to listen on. */
  readonly serverHost: string
  /** Whether the kernel takes a small write immediately. False if data is encrypted first. */
  readonly takesAtOnce: boolean
  /** Lets time pass until the condition is true. Fails after some seconds. */
  until(done: () => boolean): Promise<void>
}

export type NetMaker = (t: TestContext) => NetSetup

/** Tests that every network must pass, real or simulated. */
export function netContract(name: string, makeNet: NetMaker): void {
  describe(name, () => {
    describe('listeners', () => listenerContract(makeNet))
    describe('streams', () => streamContract(makeNet))
    describe('back-pressure', () => pressureContract(makeNet))
    describe('ends', () => endContract(makeNet))
    describe('closes', () => closeContract(makeNet))
  })
}

/** Records the events of a connection. */
class ConnectionRecorder {
  readonly connection: Connection
  readonly chunks: Buffer[] = []
  byteCount = 0
  drainedCount = 0
  closedCount = 0
  dataAfterClose = false

  constructor(connection: Connection) {
    this.connection = connection
  }

  listen(): this {
    this.connection.start({
      data: (chunk) => {
        this.chunks.push(Buffer.from(chunk))
        this.byteCount += chunk.length
        if (this.closedCount > 0) this.dataAfterClose = true
      },
      drained: () => this.drainedCount++,
      closed: () => this.closedCount++,
    })
    return this
  }

  get text(): string {
    return Buffer.concat(this.chunks).toString()
  }
}

interface Pair {
  readonly near: ConnectionRecorder
  readonly far: ConnectionRecorder
}

/** Awaits a promise under a clock that may be virtual. */
async function settled<Result>(setup: NetSetup, promise: Promise<Result>): Promise<Result> {
  let isSettled = false
  const note = (): void => {
    isSettled = true
  }
  promise.then(note, note)
  await setup.until(() => isSettled)
  return promise
}

async function listen(
  t: TestContext,
  setup: NetSetup,
  onConnection: (connection: Connection) => void,
): Promise<{ endpoint: Endpoint; close: () => Promise<void> }> {
  const at = { host: setup.serverHost, port: 0 }
  const accept = (connection: Connection): void => {
    t.after(() => connection.destroy())
    onConnection(connection)
  }
  const listener = await settled(setup, setup.server.listen(at, accept))
  t.after(() => listener.close())
  return { endpoint: listener.endpoint, close: () => listener.close() }
}

async function connectedPair(t: TestContext, setup: NetSetup): Promise<Pair> {
  const accepted: Connection[] = []
  const { endpoint } = await listen(t, setup, (connection) => accepted.push(connection))
  const near = await settled(setup, setup.client.connect(endpoint, 5000))
  t.after(() => near.destroy())
  await setup.until(() => accepted.length === 1)
  const [far] = accepted
  assert.ok(far)
  return { near: new ConnectionRecorder(near), far: new ConnectionRecorder(far) }
}

function listenerContract(makeNet: NetMaker): void {
  it('selects a free port for port 0, and gives both ends their addresses', async (t) => {
    const setup = makeNet(t)
    const accepted: Connection[] = []
    const { endpoint } = await listen(t, setup, (connection) => accepted.push(connection))
    assert.ok(endpoint.port > 0)
    assert.equal(endpoint.host, setup.serverHost)
    const near = await settled(setup, setup.client.connect(endpoint, 5000))
    t.after(() => near.destroy())
    await setup.until(() => accepted.length === 1)
    assert.deepEqual(near.remote, endpoint)
    assert.deepEqual(accepted[0]?.local, endpoint)
    assert.deepEqual(accepted[0]?.remote, near.local)
  })

  it('rejects a port in use, with the port in the message', async (t) => {
    const setup = makeNet(t)
    // some systems do not report this, so the port is connected to
    const { endpoint } = await listen(t, setup, () => undefined)
    await assert.rejects(
      settled(
        setup,
        setup.server.listen(endpoint, () => assert.fail('unexpected connection')),
      ),
      new MqError('portTaken', `port ${endpoint.port} on ${endpoint.host} is in use`),
    )
  })

  it('accepts no connections after close, but keeps open ones', async (t) => {
    const setup = makeNet(t)
    const accepted: Connection[] = []
    const { endpoint, close } = await listen(t, setup, (connection) => accepted.push(connection))
    const near = new ConnectionRecorder(await settled(setup, setup.client.connect(endpoint, 5000))).listen()
    t.after(() => near.connection.destroy())
    await setup.until(() => accepted.length === 1)
    near.connection.write(Buffer.from('hello'))
    await settled(setup, close())
    await assert.rejects(settled(setup, setup.client.connect(endpoint, 5000)), { kind: 'connectionLost' })
    accepted[0]?.write(Buffer.from('still here'))
    await setup.until(() => near.text === 'still here')
    const again = await settled(
      setup,
      setup.server.listen(endpoint, () => undefined),
    )
    await again.close()
  })
}

function streamContract(makeNet: NetMaker): void {
  it('transfers bytes in order in both directions, in chunks of any size', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    near.listen()
    far.listen()
    const random = new SeededRandom(1)
    const sent = { near: [] as Buffer[], far: [] as Buffer[] }
    for (let round = 0; round < 300; round++) {
      const side = randomBelow(random, 2) === 0 ? 'near' : 'far'
      const bytes = random.bytes(1 + randomBelow(random, 3000))
      sent[side].push(bytes)
      const connection = side === 'near' ? near.connection : far.connection
      connection.write(bytes)
    }
    const [ofNear, ofFar] = [Buffer.concat(sent.near), Buffer.concat(sent.far)]
    await setup.until(() => far.byteCount === ofNear.length && near.byteCount === ofFar.length)
    assert.deepEqual(Buffer.concat(far.chunks), ofNear)
    assert.deepEqual(Buffer.concat(near.chunks), ofFar)
  })

  it('allows a buffer to be reused when write returns true', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    far.listen()
    const buffer = Buffer.from('first')
    assert.equal(near.connection.write(buffer), setup.takesAtOnce)
    if (setup.takesAtOnce) {
      assert.equal(near.connection.bufferedBytes, 0)
      buffer.write('XXXXX')
    }
    await setup.until(() => far.byteCount === 5)
    assert.equal(far.text, 'first')
  })

  it('reads nothing before start, and loses nothing', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    near.connection.write(Buffer.from('early '))
    far.listen()
    far.connection.write(Buffer.from('signal'))
    near.listen()
    await setup.until(() => near.text === 'signal')
    near.connection.write(Buffer.from('late'))
    await setup.until(() => far.text === 'early late')
  })

  it('delivers no data while paused', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    near.listen()
    far.listen().connection.pause()
    near.connection.write(Buffer.from('held'))
    far.connection.write(Buffer.from('the other way'))
    await setup.until(() => near.text === 'the other way')
    assert.equal(far.byteCount, 0)
    far.connection.resume()
    await setup.until(() => far.text === 'held')
  })
}

function pressureContract(makeNet: NetMaker): void {
  it('returns false from write when the kernel takes no more, and calls drained later', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    near.listen()
    let writtenBytes = 0
    let isTaken = true
    while (isTaken && writtenBytes < 2 ** 28) {
      isTaken = near.connection.write(Buffer.alloc(65_536, 1))
      writtenBytes += 65_536
    }
    assert.equal(isTaken, false)
    assert.ok(near.connection.bufferedBytes > 0)
    assert.equal(near.connection.write(Buffer.from('one more')), false)
    writtenBytes += 8
    assert.equal(near.drainedCount, 0)
    far.listen()
    await setup.until(() => far.byteCount === writtenBytes && near.drainedCount > 0)
    assert.equal(near.connection.bufferedBytes, 0)
    assert.equal(near.drainedCount, 1)
    assert.equal(near.connection.write(Buffer.from('small')), setup.takesAtOnce)
  })

  it('calls drained even if start is called only after the writes', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    let writtenBytes = 0
    while (near.connection.write(Buffer.alloc(65_536)) && writtenBytes < 2 ** 28) writtenBytes += 65_536
    far.listen()
    await setup.until(() => near.connection.bufferedBytes === 0)
    near.listen()
    await setup.until(() => near.drainedCount === 1)
  })
}

function endContract(makeNet: NetMaker): void {
  it('delivers all data written before end, then closes both sides once', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    near.listen()
    for (let part = 0; part < 40; part++) near.connection.write(Buffer.alloc(100_000, part))
    near.connection.end()
    near.connection.end()
    far.listen()
    await setup.until(() => near.closedCount > 0 && far.closedCount > 0)
    assert.equal(far.byteCount, 4_000_000)
    assert.deepEqual([near.closedCount, far.closedCount], [1, 1])
    assert.deepEqual([near.dataAfterClose, far.dataAfterClose], [false, false])
  })

  it('delivers the last response although the peer keeps sending', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    far.listen()
    near.listen()
    for (let part = 0; part < 20; part++) far.connection.write(Buffer.alloc(50_000))
    near.connection.write(Buffer.from('goodbye'))
    near.connection.end()
    await setup.until(() => near.closedCount > 0 && far.closedCount > 0)
    assert.equal(far.text, 'goodbye')
  })

  it('ends a connection that was never started', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    far.listen()
    far.connection.write(Buffer.from('unread'))
    near.connection.write(Buffer.from('refusal'))
    near.connection.end()
    await setup.until(() => far.closedCount === 1)
    assert.equal(far.text, 'refusal')
    near.listen()
    await setup.until(() => near.closedCount === 1)
  })
}

function closeContract(makeNet: NetMaker): void {
  it('closes both sides once when one side calls destroy', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    near.listen()
    far.listen()
    near.connection.destroy()
    near.connection.destroy()
    assert.equal(near.closedCount, 0) // not called synchronously
    await setup.until(() => near.closedCount > 0 && far.closedCount > 0)
    assert.deepEqual([near.closedCount, far.closedCount], [1, 1])
  })

  it('ignores data written after end', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    near.listen()
    far.listen()
    near.connection.end()
    assert.equal(near.connection.write(Buffer.from('too late')), true)
    await setup.until(() => near.closedCount > 0 && far.closedCount > 0)
    assert.equal(far.connection.write(Buffer.from('too late')), true)
    near.connection.end()
    near.connection.pause()
    near.connection.resume()
    assert.deepEqual([near.closedCount, far.closedCount, far.byteCount], [1, 1, 0])
  })

  it('calls closed if start is called after the connection was closed', async (t) => {
    const setup = makeNet(t)
    const { near, far } = await connectedPair(t, setup)
    near.listen()
    far.connection.destroy()
    await setup.until(() => near.closedCount === 1)
    far.listen()
    assert.equal(far.closedCount, 0)
    await setup.until(() => far.closedCount === 1)
  })
}
