import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import type { Connection, ConnectionEvents } from '../base/host.ts'
import { SlabAllocator } from '../base/slabs.ts'
import { Turn } from '../base/turn.ts'
import { encodeCommand } from '../protocol/frame/remoting-command.ts'
import { CONNECTION_CAPS, ConnectionBudget } from '../transport/connection-budget.ts'
import { REQUESTS_MS_MAX } from '../transport/turn-time-budget.ts'
import type { RemotingConnection } from './remoting-connection.ts'
import { RemotingServer } from './remoting-server.ts'
import { RequestDispatcher } from './request-dispatcher.ts'
import { TestEnds, TestLog } from './test-kit/test-ends.ts'

const LIMIT = 4 * 1024 * 1024
const READ_BYTES = 32 * 1024
const TAKE = 900
const GIVE = 901
const SLOW = 902

/** A client whose bytes arrive when the server reads, and that reads only if it is told to. */
class Client implements Connection {
  readonly remote = { host: '10.0.0.1', port: 1 }
  readonly local = { host: '10.0.0.2', port: 2 }
  bufferedBytes = 0
  readBytes = 0
  isReading = true
  isClosed = false
  #unsent: Buffer = Buffer.alloc(0)
  #isPaused = false
  #events: ConnectionEvents | undefined

  send(bytes: Buffer): void {
    this.#unsent = Buffer.concat([this.#unsent, bytes])
  }

  /** One read of the server, whose buffer is overwritten afterwards. */
  poll(): void {
    if (this.#isPaused || this.isClosed || this.#unsent.length === 0) return
    const chunk = this.#unsent.subarray(0, READ_BYTES)
    this.#unsent = this.#unsent.subarray(READ_BYTES)
    this.#events?.data(chunk)
    chunk.fill(0xff)
  }

  read(bytes: number): void {
    this.readBytes += bytes
    this.bufferedBytes -= bytes
    if (this.bufferedBytes === 0) this.#events?.drained()
  }

  start(events: ConnectionEvents): void {
    this.#events = events
  }

  write({ length }: Buffer): boolean {
    if (this.isReading) this.readBytes += length
    else this.bufferedBytes += length
    return this.isReading
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    this.isClosed = true
    this.#events?.closed(undefined)
  }
}

/** A server whose turns the test runs one by one. */
class Site {
  readonly log = new TestLog()
  readonly budget: ConnectionBudget
  /** The opaque numbers of the handled requests. */
  readonly handled: number[] = []
  peakBytes = 0
  longestTurnMs = 0
  closedCount = 0
  readonly #timers = new VirtualClock(0)
  readonly #server: RemotingServer
  readonly #clients: Client[] = []
  readonly #endOfTurn: (() => void)[] = []
  #workMs = 0

  constructor() {
    const clock = {
      nowMs: () => 0,
      monoMs: () => this.#timers.monoMs() + this.#workMs,
      localTime: this.#timers.localTime.bind(this.#timers),
      after: this.#timers.after.bind(this.#timers),
      endOfTurn: (callback: () => void) => this.#endOfTurn.push(callback),
    }
    const { log } = this
    const caps = { ...CONNECTION_CAPS, memory: { bufferBytes: LIMIT } }
    this.budget = new ConnectionBudget(clock, caps, new SlabAllocator(() => undefined))
    const dispatcher = new RequestDispatcher(log)
    dispatcher.addFast({
      [TAKE]: (_, { buffer, opaque }, at, end) => {
        if (buffer.subarray(at, end).equals(Buffer.alloc(end - at, opaque))) this.handled.push(opaque)
      },
      [GIVE]: (connection, header) => this.give(connection, header.requiredInteger('bytes')),
      [SLOW]: (connection, { opaque }) => {
        connection.countSlowRequest()
        this.#workMs++
        this.handled.push(opaque)
      },
    })
    const onClosed = (): void => {
      this.#workMs++
      this.closedCount++
    }
    const net = new TestEnds().network.net('10.0.0.2')
    const turn = new Turn(clock)
    this.#server = new RemotingServer({ clock, net, log, turn, dispatcher, budget: this.budget, onClosed })
  }

  get connections(): RemotingConnection[] {
    return [...this.#server.connections.values()]
  }

  /** Responds as the broker does to a pull. */
  give(connection: RemotingConnection, bytes: number): void {
    if (connection.room?.isTight && connection.room.defers(bytes, () => this.give(connection, bytes))) return
    connection.respond(0, { body: Buffer.alloc(bytes) })
  }

  connect(count: number, bytesOf: (index: number) => Buffer, isReading = true): Client[] {
    return Array.from({ length: count }, (_, index) => {
      const client = Object.assign(new Client(), { isReading })
      this.#clients.push(client)
      this.#server.accept(client)
      client.send(bytesOf(index))
      return client
    })
  }

  async run(turnCount: number, msPerTurn = 0): Promise<void> {
    for (let i = 0; i < turnCount; i++) {
      const beforeMs = this.#workMs
      for (const client of this.#clients) client.poll()
      for (const callback of this.#endOfTurn.splice(0)) callback()
      this.longestTurnMs = Math.max(this.longestTurnMs, this.#workMs - beforeMs)
      this.peakBytes = Math.max(this.peakBytes, this.budget.memory.usedBytes)
      if (msPerTurn > 0) await this.#timers.advance(msPerTurn)
    }
  }
}

const take = (opaque: number, bytes: number): Buffer =>
  encodeCommand({ code: TAKE, opaque, body: Buffer.alloc(bytes, opaque) })
const give = (bytes: number): Buffer =>
  encodeCommand({ code: GIVE, opaque: 0, extFields: { bytes: String(bytes) } })
const times = (count: number, frame: Buffer): Buffer => Buffer.concat(Array(count).fill(frame))
const closedOf = (clients: Client[]): number => clients.filter(({ isClosed }) => isClosed).length

describe('the memory of all connections', () => {
  it('lets large requests through in turns, unchanged, also if those that wait fill most of it', async () => {
    const site = new Site()
    const clients = site.connect(36, (index) => take(index, 500_000))
    await site.run(1000)
    assert.equal(site.handled.length, 36)
    assert.equal(closedOf(clients), 0)
    assert(site.peakBytes <= LIMIT, `${site.peakBytes}`)
    assert.equal(site.budget.memory.usedBytes, 0)
  })

  it('serves small requests beside half frames at once, and a large one after closing some', async () => {
    const site = new Site()
    const stalled = site.connect(12, () => take(0, 900_000).subarray(0, 800_000))
    await site.run(40)
    site.connect(1, () => take(1, 40_000))
    site.connect(1, () => take(2, 500_000))
    await site.run(2)
    assert.deepEqual(site.handled, [1])
    await site.run(100, 30)
    assert.deepEqual(site.handled, [1, 2])
    assert.equal(closedOf(stalled), 2)
    assert.equal(site.budget.memory.evictedCount, 2)
    assert.equal(site.log.lines.length, 1)
    assert(site.peakBytes <= LIMIT)
    for (const client of stalled) client.destroy()
    assert.equal(site.budget.memory.usedBytes, 0)
  })

  it('leaves a stalled connection open while nobody needs its memory', async () => {
    const site = new Site()
    const stalled = site.connect(2, () => take(0, 900_000).subarray(0, 800_000))
    await site.run(100, 100)
    assert.equal(closedOf(stalled), 0)
  })

  it('pauses clients that do not read, and serves those that do', async () => {
    const site = new Site()
    const deaf = site.connect(20, () => times(50, give(60_000)), false)
    const [reader] = site.connect(1, () => times(50, give(60_000)))
    await site.run(200)
    assert.equal(closedOf(deaf), 0)
    assert(site.peakBytes <= LIMIT)
    assert(reader && reader.readBytes > 50 * 60_000)
  })

  it('closes those that hold most above the limit', async () => {
    const site = new Site()
    const [small] = site.connect(1, () => give(100), false)
    const deaf = site.connect(100, () => give(60_000), false)
    await site.run(20)
    assert(closedOf(deaf) > 30 && closedOf(deaf) < 50, `${closedOf(deaf)}`)
    assert.equal(small?.isClosed, false)
    assert(site.peakBytes <= LIMIT)
  })

  it('creates the responses to requests that have waited only when there is room', async () => {
    const site = new Site()
    const clients = site.connect(30, () => Buffer.alloc(0), false)
    for (const connection of site.connections) for (let i = 0; i < 2; i++) site.give(connection, 500_000)
    for (let i = 0; i < 200; i++) {
      await site.run(1)
      for (const client of clients) client.read(client.bufferedBytes)
    }
    assert(clients.every(({ isClosed, readBytes }) => !isClosed && readBytes > 1_000_000))
    assert(site.peakBytes <= LIMIT)
    assert.equal(site.budget.memory.usedBytes, 0)
  })

  it('frees what a client has read although it never catches up', async () => {
    const site = new Site()
    const [client] = site.connect(1, () => give(60_000), false)
    for (let i = 0; i < 50 && client; i++) {
      await site.run(1)
      client.read(client.bufferedBytes - 1)
      client.send(give(60_000))
    }
    assert(client && client.readBytes > 49 * 60_000)
    assert(site.peakBytes < 200_000, `${site.peakBytes}`)
  })
})

describe('the time of all connections', () => {
  const slow = (opaque: number): Buffer => encodeCommand({ code: SLOW, opaque })

  it('is limited in each turn, keeps the order, and lets a quiet client pass', async () => {
    const site = new Site()
    site.connect(20, (index) => Buffer.concat(Array.from({ length: 50 }, (_, i) => slow(index * 100 + i))))
    await site.run(10)
    site.connect(1, () => slow(9999))
    await site.run(1)
    assert(site.handled.includes(9999))
    await site.run(300)
    assert.equal(site.handled.length, 1001)
    assert(site.longestTurnMs <= REQUESTS_MS_MAX + 2, `${site.longestTurnMs}`)
    const ofOne = site.handled.filter((opaque) => opaque >= 700 && opaque < 800)
    assert.deepEqual(
      ofOne,
      Array.from({ length: 50 }, (_, i) => 700 + i),
    )
  })

  it('has a reserve for a small request behind many larger ones', async () => {
    const site = new Site()
    const body = Buffer.alloc(3000)
    site.connect(40, (opaque) => encodeCommand({ code: SLOW, opaque, body }))
    site.connect(1, () => slow(9999))
    await site.run(1)
    assert(site.handled.includes(9999) && site.handled.length < 20, `${site.handled}`)
  })

  it('does not lose the waiting requests of a client that closes', async () => {
    const site = new Site()
    const [client] = site.connect(1, () => times(100, slow(1)))
    await site.run(1)
    client?.end()
    assert.equal(site.handled.length, 100)
  })

  it('cleans up after many closed connections in several turns', async () => {
    const site = new Site()
    for (const client of site.connect(100, () => Buffer.alloc(0))) client.destroy()
    assert.equal(site.closedCount, REQUESTS_MS_MAX)
    await site.run(30)
    assert.equal(site.closedCount, 100)
    assert(site.longestTurnMs <= REQUESTS_MS_MAX)
  })
})

describe('a client of another protocol', () => {
  it('gets one log line per second for any number of connections', async () => {
    const site = new Site()
    const clients = site.connect(50, () => Buffer.from('GET / HTTP/1.1\r\n\r\n'))
    await site.run(20)
    assert.equal(closedOf(clients), 50)
    assert.equal(site.log.lines.length, 1)
  })
})
