import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { MqError } from '../base/errors.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import type { Connection } from '../base/host.ts'
import { decodeCommand, encodeCommand } from '../protocol/frame/remoting-command.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { CONNECTION_CAPS, ConnectionBudget } from '../transport/connection-budget.ts'
import { CONNECTION_LIMITS, type RemotingConnection } from './remoting-connection.ts'
import { SERVER_ADDRESS, SERVER_IP, TestEnds } from './test-kit/test-ends.ts'

const ECHO = 900
const NEVER = 901
const NOTE = 902

/** A server with a handler that echoes, one that never responds, and one that records requests. */
async function echoEnds(options: ConstructorParameters<typeof TestEnds>[0] = {}): Promise<TestEnds> {
  const ends = new TestEnds(options)
  ends.dispatcher.add({
    [ECHO]: ({ fields, body }) => ({ extFields: { ...fields }, body }),
    [NEVER]: () => new Promise(() => undefined),
  })
  await ends.listen()
  return ends
}

/** All requests of the next second get their responses in one turn. */
function respondTogether({ clock, dispatcher }: TestEnds, bytes: number): void {
  const ready = new Promise<void>((resolve) => clock.after(1000, resolve))
  dispatcher.add({ [NOTE]: () => ready.then(() => ({ body: Buffer.alloc(bytes) })) })
}

function serverSide(ends: TestEnds): RemotingConnection {
  const [connection] = ends.server.connections.values()
  assert(connection)
  return connection
}

describe('RemotingConnection', () => {
  it('passes a request to its handler, and returns the response', async () => {
    const ends = await echoEnds()
    const body = Buffer.from('a body')
    const response = await ends.result(
      ends.client().invoke(SERVER_ADDRESS, { code: ECHO, extFields: { name: 'value' }, body }, 3000),
    )
    assert.equal(response.code, ResponseCode.SUCCESS)
    assert.equal(response.flag, 1)
    assert.deepEqual({ ...response.extFields }, { name: 'value' })
    assert.deepEqual(response.body, body)
  })

  it('matches responses in any order', async () => {
    const ends = await echoEnds()
    const release: (() => void)[] = []
    ends.dispatcher.add({
      [NOTE]: ({ body }) => new Promise((resolve) => release.push(() => resolve({ body }))),
    })
    const client = ends.client()
    const invoke = (text: string) =>
      client.invoke(SERVER_ADDRESS, { code: NOTE, body: Buffer.from(text) }, 3000)
    const responses = Promise.all(['one', 'two', 'three'].map(invoke))
    await ends.clock.advanceUntil(() => release.length === 3, 1000)
    for (const respond of release.reverse()) respond()
    const texts = (await ends.result(responses)).map(({ body }) => body.toString())
    assert.deepEqual(texts, ['one', 'two', 'three'])
  })

  it('never responds to one-way requests, not even to failed ones', async () => {
    const ends = await echoEnds()
    const seen: string[] = []
    ends.dispatcher.add({
      [NOTE]: ({ body }) => {
        seen.push(body.toString())
        throw new Error('refused')
      },
    })
    const raw = await ends.rawConnection()
    let received = 0
    raw.start({ data: (chunk) => (received += chunk.length), drained() {}, closed() {} })
    raw.write(encodeCommand({ code: NOTE, opaque: 1, flag: 2, body: Buffer.from('heard') }))
    raw.write(encodeCommand({ code: 12_345, opaque: 2, flag: 2 }))
    await ends.clock.advance(1000)
    assert.deepEqual(seen, ['heard'])
    assert.equal(received, 0)
  })

  it('fails a request with timeout if there is no response, and ignores the late one', async () => {
    const ends = await echoEnds()
    let respond = (): void => undefined
    ends.dispatcher.add({
      [NOTE]: () => new Promise((resolve) => (respond = () => resolve({ code: 0 }))),
    })
    const client = ends.client()
    const startMs = ends.clock.monoMs()
    const request = client.invoke(SERVER_ADDRESS, { code: NOTE }, 500)
    await assert.rejects(ends.result(request), { name: 'MqError', kind: 'timeout' })
    const tookMs = ends.clock.monoMs() - startMs
    assert(tookMs >= 500 && tookMs < 700, `${tookMs} ms`)
    respond()
    const echo = client.invoke(SERVER_ADDRESS, { code: ECHO, body: Buffer.from('still there') }, 500)
    assert.equal((await ends.result(echo)).body.toString(), 'still there')
  })

  it('fails all open requests with connectionLost when the connection is closed', async () => {
    const ends = await echoEnds()
    const client = ends.client()
    const requests = [1, 2, 3].map(() => client.invoke(SERVER_ADDRESS, { code: NEVER }, 60_000))
    const outcome = Promise.allSettled(requests)
    await ends.clock.advanceUntil(() => ends.server.connections.size === 1, 1000)
    serverSide(ends).destroy()
    for (const result of await ends.result(outcome)) {
      assert.equal(result.status, 'rejected')
      assert.equal(((result as PromiseRejectedResult).reason as MqError).kind, 'connectionLost')
    }
    assert.equal(client.connected(SERVER_ADDRESS), undefined)
  })

  it("carries requests of the server over the client's connection", async () => {
    const ends = await echoEnds()
    const seen: string[] = []
    const { dispatcher } = new TestEnds()
    dispatcher.add({
      [NOTE]: ({ body, isOneway }) => {
        seen.push(`${body}${isOneway ? ' oneway' : ''}`)
        return { body: Buffer.from('client') }
      },
    })
    const client = ends.client({ dispatcher })
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    const connection = serverSide(ends)
    const response = await ends.result(connection.invoke({ code: NOTE, body: Buffer.from('asked') }, 3000))
    assert.equal(response.body.toString(), 'client')
    connection.sendOneway({ code: NOTE, body: Buffer.from('told') })
    await ends.clock.advance(100)
    assert.deepEqual(seen, ['asked', 'told oneway'])
  })

  it('responds in the format of the last frame, and stores language and version of the peer', async () => {
    const ends = await echoEnds()
    const raw = await ends.rawConnection()
    const frames: Buffer[] = []
    raw.start({ data: (chunk) => frames.push(Buffer.from(chunk)), drained() {}, closed() {} })
    raw.write(encodeCommand({ code: ECHO, opaque: 7, language: 9, version: 317 }, 1))
    await ends.clock.advance(100)
    const response = Buffer.concat(frames)
    assert.equal(response[4], 1)
    assert.equal(decodeCommand(response).opaque, 7)
    assert.equal(serverSide(ends).language, 9)
    assert.equal(serverSide(ends).version, 317)
  })

  it('sends all output of a turn in one write', async () => {
    const ends = await echoEnds()
    const client = ends.client()
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    const connection = client.connected(SERVER_ADDRESS)
    assert(connection)
    const before = connection.lastActiveMs
    for (let i = 0; i < 100; i++) connection.sendOneway({ code: ECHO, body: Buffer.alloc(10) })
    assert(connection.unsentBytes > 100 * 10)
    assert.equal(connection.lastActiveMs, before)
    await ends.clock.advance(0)
    assert.equal(connection.unsentBytes, 0)
  })

  it('reports when the kernel has accepted its output, or the connection is closed', async () => {
    const ends = await echoEnds()
    const client = ends.client()
    const connection = await ends.result(client.connection(SERVER_ADDRESS))
    const events: ('written' | 'closed')[] = []
    connection.sendOneway({ code: NOTE, body: Buffer.alloc(2_000_000) })
    connection.whenWritten(() => events.push('written'))
    assert.equal(events.length, 0)
    await ends.clock.advance(1000)
    assert.equal(events.length, 1)
    connection.destroy()
    connection.whenWritten(() => events.push('closed'))
    await ends.clock.advance(1000)
    assert.deepEqual(events, ['written', 'closed'])
  })

  it('rejects a request on a closed connection', async () => {
    const ends = await echoEnds()
    const connection = await ends.result(ends.client().connection(SERVER_ADDRESS))
    connection.destroy()
    await ends.clock.advance(100)
    await assert.rejects(connection.invoke({ code: ECHO }, 1000), { kind: 'connectionLost' })
  })

  it('throws for a request above the frame limit, and sends nothing of it', async () => {
    const ends = await echoEnds()
    const connection = await ends.result(ends.client().connection(SERVER_ADDRESS))
    const body = Buffer.alloc(16_777_216)
    await assert.rejects(connection.invoke({ code: ECHO, body }, 1000), { kind: 'badFrame' })
    await ends.clock.advance(5000)
    assert.equal(connection.isClosed, false)
    assert.equal((await ends.result(connection.invoke({ code: ECHO }, 1000))).code, 0)
  })
})

describe('RemotingConnection with invalid input', () => {
  it('closes at once after an invalid length, and allocates no memory for it', async () => {
    const lies = [
      'ffffffff00000000', // a negative length
      '0000000000000000', // too short for its own header length
      '0000000300000000',
      '7fffffff00000010', // above the limit of any frame
      '0100000100000010', // one byte above the limit
      '00000010000000ff', // a header that is longer than its frame
      '0000001002000004', // an unknown serialization type
      '00ffffff00ffffff', // a header of 16 MiB
    ]
    for (const lie of lies) {
      const ends = await echoEnds()
      const raw = await ends.rawConnection()
      let isClosed = false
      raw.start({ data() {}, drained() {}, closed: () => (isClosed = true) })
      const beforeBytes = process.memoryUsage().arrayBuffers
      raw.write(Buffer.from(lie, 'hex'))
      await ends.clock.advance(200)
      assert(isClosed, lie)
      assert(process.memoryUsage().arrayBuffers - beforeBytes < 4_000_000, lie)
      assert.equal(ends.server.connections.size, 0)
      assert.match(ends.log.lines.join(), /sent an invalid request/)
    }
  })

  it('closes after a header that cannot be parsed', async () => {
    const ends = await echoEnds()
    const raw = await ends.rawConnection()
    let isClosed = false
    raw.start({ data() {}, drained() {}, closed: () => (isClosed = true) })
    const frame = encodeCommand({ code: ECHO, opaque: 1 })
    frame[9] = 0
    raw.write(frame)
    await ends.clock.advance(200)
    assert(isClosed)
  })

  it('keeps serving other connections after invalid input', async () => {
    const ends = await echoEnds()
    const client = ends.client()
    const raw = await ends.rawConnection()
    raw.start({ data() {}, drained() {}, closed() {} })
    raw.write(Buffer.from('7fffffff00000010', 'hex'))
    assert.equal((await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))).code, 0)
  })

  it('stops reading if the peer does not read, and closes if one response is far above the limit', async () => {
    const limits = { ...CONNECTION_LIMITS, unreadBytesMax: 1_000_000 }
    const ends = await echoEnds({ limits })
    const raw = await ends.rawConnection()
    let responseCount = 0
    ends.dispatcher.add({
      [NOTE]: () => {
        responseCount++
        return { body: Buffer.alloc(300_000) }
      },
    })
    sendMany(raw, 100, 300)
    await ends.clock.advance(100)
    const { unsentBytes } = serverSide(ends)
    assert(responseCount < 10, `${responseCount} responses of 300 kB were created`)
    assert(unsentBytes <= 1_300_000, `${unsentBytes} unsent bytes`)
    // one response that is larger than the limit
    ends.dispatcher.add({ [NEVER + 10]: () => ({ body: Buffer.alloc(4_000_000) }) })
    const other = await ends.rawConnection()
    other.write(encodeCommand({ code: NEVER + 10, opaque: 1 }))
    await ends.clock.advance(1000)
    assert.match(ends.log.lines.join(), /does not read its responses/)
    assert.equal(ends.server.connections.size, 1)
  })

  it('keeps a connection whose largest response follows unread ones', async () => {
    const ends = await echoEnds({ limits: { ...CONNECTION_LIMITS, unreadBytesMax: 1_000_000 } })
    const sizes = [990_000, 1_990_000]
    ends.dispatcher.add({ [NOTE]: () => ({ body: Buffer.alloc(sizes.shift() ?? 0) }) })
    sendMany(await ends.rawConnection(), 2, 0)
    await ends.clock.advance(100)
    assert.deepEqual([sizes, ends.server.connections.size], [[], 1])
    assert(serverSide(ends).unsentBytes > 2_000_000)
  })

  it('sends large responses that are ready together one after the other', async () => {
    const ends = await echoEnds({ limits: { ...CONNECTION_LIMITS, unreadBytesMax: 100_000 } })
    respondTogether(ends, 190_000)
    const client = ends.client()
    const requests = Array.from({ length: 8 }, () => client.invoke(SERVER_ADDRESS, { code: NOTE }, 60_000))
    for (const { body } of await ends.result(Promise.all(requests))) assert.equal(body.length, 190_000)
    await ends.clock.advance(100)
    assert.equal(serverSide(ends).heldBytes, 0)
  })

  it('closes if the responses that wait exceed the memory budget', async () => {
    const budget = new ConnectionBudget(new VirtualClock(0), {
      ...CONNECTION_CAPS,
      memory: { bufferBytes: 1_000_000 },
    })
    const ends = await echoEnds({ budget, limits: { ...CONNECTION_LIMITS, unreadBytesMax: 100_000 } })
    respondTogether(ends, 190_000)
    sendMany(await ends.rawConnection(), 20, 0)
    await ends.clock.advance(2000)
    assert.deepEqual([budget.memory.evictedCount, budget.memory.usedBytes], [1, 0])
  })

  it('closes at twice the limit if no large response is unread', async () => {
    const ends = await echoEnds({ limits: { ...CONNECTION_LIMITS, unreadBytesMax: 1_000_000 } })
    await ends.rawConnection()
    await ends.clock.advance(10)
    const connection = serverSide(ends)
    while (ends.server.connections.size > 0) {
      assert(connection.unsentBytes <= 2_000_000, `${connection.unsentBytes} unsent bytes`)
      connection.sendOneway({ code: NOTE, body: Buffer.alloc(300_000) })
      await ends.clock.advance(10)
    }
    assert.match(ends.log.lines.join(), /does not read its responses/)
  })

  it('continues after a slow peer has read its responses', async () => {
    const limits = { ...CONNECTION_LIMITS, unreadBytesMax: 1_000_000 }
    const ends = await echoEnds({ limits })
    const raw = await ends.rawConnection()
    ends.dispatcher.add({ [NOTE]: () => ({ body: Buffer.alloc(300_000) }) })
    sendMany(raw, 20, 0)
    await ends.clock.advance(100)
    let bytes = 0
    raw.start({ data: (chunk) => (bytes += chunk.length), drained() {}, closed() {} })
    await ends.clock.advanceUntil(() => bytes > 20 * 300_000, 20_000)
    assert(bytes > 20 * 300_000, `${bytes} bytes arrived`)
  })

  it('stops reading at the limit of requests in flight, and continues at half of it', async () => {
    const limits = { ...CONNECTION_LIMITS, inFlightMax: 10 }
    const ends = await echoEnds({ limits })
    const waiting: (() => void)[] = []
    ends.dispatcher.add({ [NOTE]: () => new Promise((resolve) => waiting.push(() => resolve({}))) })
    const client = ends.client()
    const requests = Array.from({ length: 50 }, () => client.invoke(SERVER_ADDRESS, { code: NOTE }, 60_000))
    const all = Promise.all(requests)
    await ends.clock.advance(1000)
    assert.equal(waiting.length, 10)
    for (const respond of waiting.splice(0, 4)) respond()
    await ends.clock.advance(1000)
    assert.equal(waiting.length, 6, 'more than half are in flight')
    for (const respond of waiting.splice(0, 1)) respond()
    await ends.clock.advance(1000)
    assert.equal(waiting.length, 10)
    let left = 50 - 5
    while (left > 0) {
      left -= waiting.length
      for (const respond of waiting.splice(0)) respond()
      await ends.clock.advance(1000)
    }
    assert.equal((await ends.result(all)).length, 50)
  })

  it('lets no later request overtake an exclusive one, and serves other connections meanwhile', async () => {
    const ends = await echoEnds()
    const waiting: ((isGood: boolean) => void)[] = []
    ends.dispatcher.add({
      [NOTE]: ({ peer }) => {
        const work = new Promise<object>((resolve, reject) =>
          waiting.push((isGood) => (isGood ? resolve({}) : reject(new Error('refused')))),
        )
        return peer.exclusive?.(work) ?? work
      },
    })
    const client = ends.client()
    const responded: number[] = []
    for (const [index, code] of [NOTE, ECHO, NOTE, ECHO].entries())
      void client.invoke(SERVER_ADDRESS, { code }, 60_000).then(() => responded.push(index))
    await ends.result(ends.client().invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    await ends.clock.advance(1000)
    assert.deepEqual([responded, waiting.length], [[], 1])
    waiting[0]?.(true)
    await ends.clock.advance(1000)
    assert.deepEqual([responded, waiting.length], [[0, 1], 2])
    waiting[1]?.(false)
    await ends.clock.advance(1000)
    assert.deepEqual(responded, [0, 1, 2, 3])
  })

  it('stops reading at the limit of bytes in flight, and continues when all have responses', async () => {
    const limits = { ...CONNECTION_LIMITS, inFlightBytesMax: 10_000 }
    const ends = await echoEnds({ limits })
    const waiting: (() => void)[] = []
    ends.dispatcher.add({ [NOTE]: () => new Promise((resolve) => waiting.push(() => resolve({}))) })
    const client = ends.client()
    const body = Buffer.alloc(3000)
    const requests = Array.from({ length: 9 }, () =>
      client.invoke(SERVER_ADDRESS, { code: NOTE, body }, 60_000),
    )
    const all = Promise.all(requests)
    await ends.clock.advance(1000)
    assert.equal(waiting.length, 4)
    for (const respond of waiting.splice(0, 3)) respond()
    await ends.clock.advance(1000)
    assert.equal(waiting.length, 1, 'one is still in flight')
    for (let left = 9 - 3; left > 0; ) {
      left -= waiting.length
      for (const respond of waiting.splice(0)) respond()
      await ends.clock.advance(1000)
    }
    assert.equal((await ends.result(all)).length, 9)
  })

  it('does not treat a busy peer as slow if a frame is always incomplete', async () => {
    const ends = await echoEnds()
    const raw = await ends.rawConnection()
    let received = 0
    raw.start({ data: () => received++, drained() {}, closed() {} })
    const frame = encodeCommand({ code: ECHO, opaque: 1, body: Buffer.alloc(100) })
    const half = Math.floor(frame.length / 2)
    raw.write(frame.subarray(0, half))
    for (let second = 0; second < 120; second++) {
      raw.write(Buffer.concat([frame.subarray(half), frame.subarray(0, half)]))
      await ends.clock.advance(1000)
    }
    assert.equal(ends.server.connections.size, 1)
    assert(received > 100)
  })

  it('detects a network partition by a timeout', async () => {
    const ends = await echoEnds()
    const client = ends.client()
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    ends.network.partition('10.0.0.1', SERVER_IP)
    const request = client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000)
    await assert.rejects(ends.result(request), { kind: 'timeout' })
  })
})

function sendMany(raw: Connection, count: number, firstOpaque: number): void {
  for (let i = 0; i < count; i++) raw.write(encodeCommand({ code: NOTE, opaque: firstOpaque + i }))
}
