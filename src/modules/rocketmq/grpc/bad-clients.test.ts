import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { testHost } from '../../../broker/test-kit/broker-fixture.ts'
import { encode, encodeFramed } from './codec/codec.ts'
import { ClientType } from './codec/generated/definition.ts'
import { QueryRouteRequest, ReceiveMessageRequest, TelemetryCommand } from './codec/generated/service.ts'
import { timeOf } from './codec/times.ts'
import { GrpcStatus } from './status.ts'
import { BURSTS, FLOODS, halfHeaders } from './test-kit/floods.ts'
import { KeptLog } from './test-kit/kept-log.ts'
import {
  callFrames,
  FrameType,
  forStreams,
  frame,
  headersFrame,
  numberFrame,
  opening,
  prefixOf,
  RawClient,
} from './test-kit/raw-frames.ts'
import { assertStatus, message, receiveRequest, TestGrpc } from './test-kit/test-grpc.ts'

const MIB = 1024 * 1024
const { DATA, GOAWAY, RST_STREAM, WINDOW_UPDATE } = FrameType
const ROUTE = encodeFramed(QueryRouteRequest, { topic: { name: 'orders' } })

async function opened(t: TestContext, options?: Parameters<typeof TestGrpc.open>[1]) {
  const log = new KeptLog()
  const host = testHost(undefined, undefined, log)
  const grpc = await TestGrpc.open(t, { host, store: { commitLogFileBytes: 16 * MIB }, ...options })
  grpc.topic('orders', 'MIXED', 1)
  const raw = async (...parts: Buffer[]) => new RawClient(await grpc.connectPlain()).send(...parts)
  return { grpc, log, raw, memory: grpc.budget.memory }
}

describe('a connection that breaks the rules of HTTP/2', () => {
  for (const [name, bytesOf] of Object.entries({ ...FLOODS, ...BURSTS }))
    it(`with ${name} is closed with an error and one line in the log [sweep]`, async (t) => {
      const { grpc, log, memory, raw } = await opened(t)
      const client = await raw(bytesOf())
      await grpc.until(() => client.isClosed && memory.usedBytes === 0)
      assert.ok(client.frames.some(({ payload, type }) => type === GOAWAY && payload.readUInt32BE(4) > 0))
      assert.equal(log.matching(/closed a connection that broke the rules of HTTP\/2: \w/).length, 1)
      await grpc.send(message('orders'))
    })

  it('is not one whose messages look like such an error', async (t) => {
    const { grpc } = await opened(t)
    const body = Buffer.alloc(17 * 30_000, frame(GOAWAY, 0, 0, Buffer.from([0, 0, 0, 0, 0, 0, 0, 1])))
    await grpc.send(message('orders', body))
    assert.deepEqual((await grpc.receive('g', 'orders'))[0]?.body, body)
    await grpc.send(message('orders'))
  })
})

it('a connection whose client says GOAWAY is closed, even if the client leaves it open', async (t) => {
  const { grpc, raw } = await opened(t)
  const client = await raw(opening(), frame(GOAWAY, 0, 0, Buffer.alloc(8)))
  await grpc.until(() => client.isClosed)
})

describe('after 30 s, on a connection with other traffic,', () => {
  it('calls with an incomplete request end, and a quiet Telemetry stream does not', async (t) => {
    const { grpc, log } = await opened(t)
    const begun = (name: 'SendMessage' | 'Telemetry', bytes: Buffer) => {
      const call = grpc.client.open(name)
      call.stream.write(bytes)
      return call
    }
    const quiet = [grpc.client.open('Telemetry'), await grpc.telemetry('orders')]
    const calls = [
      grpc.client.open('SendMessage'),
      begun('SendMessage', Buffer.alloc(2)),
      begun('SendMessage', prefixOf(100)),
      begun('Telemetry', prefixOf(100)),
      begun('SendMessage', prefixOf(MIB)),
    ]
    for (let seconds = 0; seconds < 42; seconds += 7) {
      if (seconds < 30) assert.ok(calls.every(({ isClosed }) => !isClosed))
      await grpc.send(message('orders'))
      await grpc.pass(7000)
    }
    for (const { grpcMessage, grpcStatus } of calls)
      assert.deepEqual(
        [grpcStatus, grpcMessage],
        [GrpcStatus.DEADLINE_EXCEEDED, 'the request was not complete after 30 s'],
      )
    assert.ok(quiet.every(({ isClosed }) => !isClosed))
    assert.equal(log.matching(/too slow to send/).length, 1)
    await grpc.send(message('orders', Buffer.alloc(MIB)))
  })

  it('streams end that their client leaves open, does not read, or resets without an error [sweep]', async (t) => {
    const { grpc, memory, raw } = await opened(t)
    const open = (id: number) => [headersFrame(id, 'QueryRoute'), frame(DATA, 0, id, ROUTE)]
    const window = (id: number) => numberFrame(WINDOW_UPDATE, id, MIB)
    const client = await raw(opening(0), ...open(1), window(1), ...open(3), ...open(5))
    const settings = { clientType: ClientType.PRODUCER, publishing: {} }
    client.send(headersFrame(7, 'Telemetry'), frame(DATA, 0, 7, encodeFramed(TelemetryCommand, { settings })))
    await grpc.pass(1)
    client.send(numberFrame(RST_STREAM, 5, 0))
    for (let id = 9; id < 19; id += 2) {
      client.send(callFrames(id, 'QueryRoute', ROUTE), window(id))
      await grpc.pass(9000)
    }
    assert.deepEqual(
      [[1, 3, 7].filter((id) => client.has(RST_STREAM, id)), client.isClosed, memory.usedBytes],
      [[1, 3, 7], false, 0],
    )
  })
})

describe('memory', () => {
  it('is limited for a client that does not read its socket, which is closed in the end [sweep]', async (t) => {
    const { grpc, log, memory, raw } = await opened(t)
    for (let count = 0; count < 30; count++)
      await grpc.test.send({ topic: 'orders', body: Buffer.alloc(MIB, 'x') })
    const request = encodeFramed(ReceiveMessageRequest, receiveRequest('g', 'orders', { batchSize: 1 }))
    const deaf = await raw(
      opening(),
      forStreams(1000, (id) => callFrames(id, 'ReceiveMessage', request)),
    )
    deaf.connection.pause()
    await grpc.pass(1000)
    assert.ok(memory.usedBytes > 8 * MIB && memory.usedBytes < 30 * MIB, `${memory.usedBytes} bytes`)
    assert.equal((await grpc.receive('g', 'orders', { batchSize: 1 })).length, 1)
    await grpc.pass(36_000)
    assert.deepEqual([log.matching(/closed a connection/).length, memory.usedBytes], [1, 0])
  })

  it('of unfinished headers counts, and their connections make room for a large request', async (t) => {
    const { grpc, memory, raw } = await opened(t, { memoryBytesMax: 2 * MIB })
    for (let count = 0; count < 50; count++) await raw(opening(), halfHeaders())
    await grpc.pass(1)
    assert.ok(memory.usedBytes > MIB && memory.usedBytes <= 2 * MIB, `${memory.usedBytes} bytes`)
    await grpc.send(message('orders', Buffer.alloc(MIB / 2)))
    await grpc.pass(36_000)
    assert.equal(memory.usedBytes, 0)
  })

  it('of a cancelled call counts as long as the broker keeps its request', async (t) => {
    const held: (() => void)[] = []
    const { grpc, memory } = await opened(t, { barrier: (callback) => held.push(callback) })
    const call = grpc.client.post('Heartbeat', { group: { name: 'g'.repeat(50_000) } })
    await grpc.until(() => held.length > 0)
    call.stream.close(8)
    await grpc.pass(1)
    assert.ok(memory.usedBytes > 50_000)
    held.shift()?.()
    assert.equal(memory.usedBytes, 0)
  })

  it('of a large request that waits is no more than its window, and the request then succeeds [sweep]', async (t) => {
    const { grpc, memory } = await opened(t)
    const first = grpc.client.open('SendMessage')
    first.stream.write(prefixOf(MIB))
    await grpc.pass(1)
    const body = Buffer.alloc(3 * MIB, 'waits')
    const second = grpc.client.post('SendMessage', { messages: [message('orders', body)] })
    await grpc.pass(100)
    await grpc.pass(100)
    assert.ok(memory.usedBytes < MIB + 300_000, `${memory.usedBytes} bytes`)
    first.stream.close(8)
    assertStatus((await grpc.settled(second.ended)).responses[0]?.status, 'OK')
    assert.ok((await grpc.receive('g', 'orders'))[0]?.body.equals(body))
  })

  it('has room for a large request beside any number of waiting calls [sweep]', async (t) => {
    const { grpc, log } = await opened(t, { memoryBytesMax: 2 * MIB })
    const greedy = await grpc.connect()
    const request = receiveRequest('g', 'orders', {
      longPollingTimeout: timeOf(20_000),
      filterExpression: { expression: 'none' },
    })
    const calls = Array.from({ length: 500 }, () => greedy.post('ReceiveMessage', request))
    await grpc.until(() => calls.at(-1)?.grpcStatus === GrpcStatus.RESOURCE_EXHAUSTED)
    await grpc.send(message('orders', Buffer.alloc(300_000)))
    assert.deepEqual([calls[0]?.isClosed, log.matching(/refused gRPC calls/).length], [false, 1])
  })

  it('closes a connection that keeps opening streams after it is used up', async (t) => {
    const { grpc, log, raw } = await opened(t, { memoryBytesMax: MIB })
    const client = await raw(opening())
    for (let id = 1; id < 3000 && !client.isClosed; id += 2) {
      client.send(headersFrame(id, 'SendMessage'))
      if (id % 200 === 1) await grpc.pass(1)
    }
    await grpc.until(() => client.isClosed)
    assert.equal(log.matching(/gone on opening streams/).length, 1)
  })

  it('counts the topics of a producer, and their number is limited', async (t) => {
    const { grpc, memory } = await opened(t)
    const call = grpc.client.open('Telemetry')
    const publish = async (prefix: string, length: number) => {
      const topics = Array.from({ length }, (_, index) => ({ name: `${prefix}${index}` }))
      call.send({ settings: { clientType: ClientType.PRODUCER, publishing: { topics } } })
      const before = call.responses.length
      await grpc.until(() => call.responses.length > before)
      return call.responses.at(-1)?.status
    }
    assertStatus(await publish('a', 2000), 'OK')
    assertStatus(await publish('b', 1), 'OK')
    assert.ok(memory.usedBytes > 2000 * 500)
    assertStatus(await publish('c', 8000), 'BAD_REQUEST', /at most 10000 topics/)
    await grpc.until(() => memory.usedBytes === 0)
  })

  it('is not multiplied by a long namespace', async (t) => {
    const { grpc } = await opened(t)
    const topic = { name: 'orders', resourceNamespace: 'n'.repeat(256) }
    assertStatus((await grpc.ask('QueryRoute', { topic })).status, 'ILLEGAL_TOPIC', /at most 255/)
  })
})

it('a value that cannot be written leaves nothing for the next response', () => {
  for (const batchSize of [-0.5, Number.POSITIVE_INFINITY])
    for (const write of [encode, encodeFramed]) {
      assert.throws(() => write(ReceiveMessageRequest, { group: { name: 'secret' }, batchSize }), RangeError)
      assert.equal(encode(QueryRouteRequest, {}).length, 0)
    }
})
