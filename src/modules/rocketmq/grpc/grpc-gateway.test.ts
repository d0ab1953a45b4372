import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { encodeFramed } from './codec/codec.ts'
import { Code, MessageType, Permission } from './codec/generated/definition.ts'
import { SendMessageRequest } from './codec/generated/service.ts'
import { timeOf } from './codec/times.ts'
import { GrpcStatus } from './status.ts'
import { assertStatus, message, messagesIn, receiveRequest, TestGrpc } from './test-kit/test-grpc.ts'

const MIB = 1024 * 1024
const topic = { name: 'orders' }
const WAITING = { longPollingTimeout: timeOf(20_000) }

async function opened(t: TestContext, options?: Parameters<typeof TestGrpc.open>[1]) {
  const grpc = await TestGrpc.open(t, { store: { commitLogFileBytes: 16 * MIB }, ...options })
  grpc.topic('orders', 'MIXED', 2)
  return grpc
}

/** Sends bytes on a new connection, and returns those that arrive until it is closed. */
async function exchange(grpc: TestGrpc, bytes: string): Promise<string> {
  const connection = await grpc.connectPlain()
  let [text, isClosed] = ['', false]
  connection.start({
    data: (chunk) => {
      text += chunk.toString('latin1')
    },
    drained: () => undefined,
    closed: () => {
      isClosed = true
    },
  })
  connection.write(Buffer.from(bytes, 'latin1'))
  await grpc.until(() => isClosed)
  return text
}

describe('routes', () => {
  it('list each queue with its permission, address and types', async (t) => {
    const grpc = await opened(t)
    const { topics } = grpc.test.broker
    topics.put({ ...topics.require('orders').config, readQueueNums: 3 })
    const { messageQueues } = await grpc.ask('QueryRoute', { topic })
    const { READ, READ_WRITE } = Permission
    assert.deepEqual(
      messageQueues.map(({ id, permission }) => [id, permission]),
      [
        [0, READ_WRITE],
        [1, READ_WRITE],
        [2, READ],
      ],
    )
    assert.deepEqual(messageQueues[0]?.broker?.endpoints?.addresses, [{ host: '10.0.0.1', port: 8081 }])
    assert.ok(messageQueues[0].acceptMessageTypes.includes(MessageType.TRANSACTION))
    assertStatus(
      (await grpc.ask('QueryRoute', { topic: { name: 'missing' } })).status,
      'TOPIC_NOT_FOUND',
      /ternmq topic create missing/,
    )
  })

  it('assign a broker as a whole, and its single queues to a FIFO group', async (t) => {
    const grpc = await opened(t)
    grpc.group('fifo', { consumeMessageOrderly: true })
    const idsOf = async (name: string) =>
      (await grpc.ask('QueryAssignment', { topic, group: { name } })).assignments.map(
        ({ messageQueue }) => messageQueue?.id,
      )
    assert.deepEqual([await idsOf('g'), await idsOf('fifo')], [[-1], [0, 1]])
  })
})

describe('bad input', () => {
  it('that is not HTTP/2 closes its connection only', async (t) => {
    const grpc = await opened(t)
    assert.match(
      await exchange(grpc, 'GET / HTTP/1.1\r\n\r\n'),
      /^HTTP\/1.1 505 .*port for the gRPC clients/s,
    )
    assert.equal(await exchange(grpc, '\0\0\0\x40\0\0\0\x3c{"code":105}'), '')
    await exchange(grpc, `PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${'\xff'.repeat(100)}`)
    await grpc.send(message('orders'))
  })

  it('in a call ends that call with its reason [sweep]', async (t) => {
    const grpc = await opened(t)
    const sending = (bytes: number[], headers = {}) => {
      const call = grpc.client.open('SendMessage', headers)
      call.stream.end(Buffer.from(bytes))
      return grpc.settled(call.ended)
    }
    assertStatus(
      (await sending([0, 0, 0, 0, 2, 0x0a, 0x7f])).responses[0]?.status,
      'BAD_REQUEST',
      /not valid protobuf/,
    )
    assertStatus(
      (await sending([0, 0xff, 0xff, 0xff, 0xff])).responses[0]?.status,
      'MESSAGE_BODY_TOO_LARGE',
      /4294967295 bytes/,
    )
    assertStatus(
      (await sending([0, 0, 0, 0, 0], { 'x-mq-client-id': undefined })).responses[0]?.status,
      'CLIENT_ID_REQUIRED',
    )
    assert.match((await sending([0, 0, 0, 0, 9, 1])).grpcMessage, /before its request was complete/)
    assert.match((await sending([1, 0, 0, 0, 0])).grpcMessage, /compression/)
    const { stream } = grpc.client.open('SendMessage', { 'grpc-encoding': 'gzip' })
    const [headers] = await grpc.settled(once(stream.end(Buffer.of(1, 0, 0, 0, 0)), 'response'))
    assert.equal(headers['grpc-accept-encoding'], 'identity')
    assert.match((await sending([], { 'content-type': 'text/plain' })).grpcMessage, /application\/grpc/)
    await grpc.send(message('orders'))
  })

  it('of methods that the broker lacks gets UNIMPLEMENTED', async (t) => {
    const grpc = await opened(t)
    for (const name of ['PullMessage', 'UpdateOffset', 'GetOffset', 'QueryOffset'] as const)
      assert.equal(
        (await grpc.settled(grpc.client.post(name, {}).ended)).grpcStatus,
        GrpcStatus.UNIMPLEMENTED,
      )
  })
})

describe('memory', () => {
  it('is free again after requests of all sizes that arrive in any parts [sweep]', async (t) => {
    const grpc = await opened(t, { memoryBytesMax: 3 * MIB })
    const bytes = encodeFramed(SendMessageRequest, { messages: [message('orders', 'in parts')] })
    const slow = grpc.client.open('SendMessage')
    for (const part of [bytes.subarray(0, 2), bytes.subarray(2, 9), bytes.subarray(9)]) {
      slow.stream.write(part)
      await grpc.pass(1)
    }
    const bodies = [10, 70_000, MIB, 60_000, MIB, MIB, 200_000].map((size, index) =>
      Buffer.alloc(size, index + 1),
    )
    const calls = [
      slow,
      ...bodies.map((body) => grpc.client.post('SendMessage', { messages: [message('orders', body)] })),
    ]
    await grpc.until(() => calls.every(({ isClosed }) => isClosed))
    for (const { responses } of calls) assertStatus(responses[0]?.status, 'OK')
    const received: Buffer[] = []
    while (received.length < calls.length)
      for (const { body } of await grpc.receive('g', 'orders')) received.push(body)
    assert.ok(bodies.every((body) => received.some((each) => each.equals(body))))
    await grpc.pass(100)
    assert.deepEqual([grpc.budget.memory.usedBytes, grpc.budget.memory.evictedCount], [0, 0])
  })

  it('stays limited with thousands of streams, and other clients are served [sweep]', async (t) => {
    const grpc = await opened(t, { memoryBytesMax: 2 * MIB })
    const calls = []
    for (let count = 0; count < 2; count++) {
      const client = await grpc.connect()
      await grpc.pass(1)
      for (let index = 0; index < 1100; index++) calls.push(client.open('SendMessage'))
    }
    await grpc.pass(100)
    assert.ok(grpc.budget.memory.usedBytes <= 2 * MIB)
    assert.match(
      calls.find(({ grpcStatus }) => grpcStatus === GrpcStatus.RESOURCE_EXHAUSTED)?.grpcMessage ?? '',
      /connectionMemoryBytes/,
    )
    await grpc.send(message('orders'))
  })

  it('stays limited with a client that reads nothing, which is closed in the end [sweep]', async (t) => {
    const grpc = await opened(t)
    for (let count = 0; count < 24; count++)
      await grpc.test.send({ topic: 'orders', body: Buffer.alloc(MIB, 'x') })
    const deaf = await grpc.connect({}, { initialWindowSize: 0 })
    for (let count = 0; count < 24; count++)
      deaf.post('ReceiveMessage', receiveRequest('g', 'orders', { batchSize: 1 }))
    await grpc.pass(1000)
    assert.ok(grpc.budget.memory.usedBytes < 12 * MIB, `${grpc.budget.memory.usedBytes} bytes`)
    assert.equal((await grpc.receive('g', 'orders')).length, 1)
    await grpc.pass(36_000)
    assert.deepEqual([deaf.isClosed, grpc.budget.memory.usedBytes], [true, 0])
  })
})

describe('the end of a gateway', () => {
  it('lets calls under way succeed, and asks clients to connect again', async (t) => {
    const grpc = await opened(t)
    const telemetry = await grpc.telemetry('orders')
    const waiting = grpc.client.post(
      'ReceiveMessage',
      receiveRequest('g', 'orders', { ...WAITING, filterExpression: { expression: 'none' } }),
    )
    await grpc.pass(100)
    assert.equal(grpc.gateway.isIdle, true)
    const send = grpc.client.post('SendMessage', { messages: [message('orders')] })
    await grpc.settled(Promise.all([grpc.gateway.drain(), send.ended, waiting.ended, telemetry.ended]))
    assert.deepEqual(
      [send, waiting].map(({ responses }) => responses[0]?.status?.code),
      [Code.OK, Code.MESSAGE_NOT_FOUND],
    )
    assert.ok(telemetry.responses.at(-1)?.reconnectEndpointsCommand)
    assert.deepEqual([send.grpcStatus, waiting.grpcStatus, telemetry.grpcStatus], [0, 0, 0])
    assertStatus((await grpc.settled((await grpc.connect()).ask('Heartbeat', {}))).status, 'OK')
  })

  it('of a Raft leader sends no response that its group has not committed', async (t) => {
    const held: (() => void)[] = []
    const grpc = await opened(t, { barrier: (callback) => held.push(callback) })
    await grpc.send(message('orders'))
    const receive = grpc.client.post('ReceiveMessage', receiveRequest('g', 'orders'))
    await grpc.pass(100)
    assert.deepEqual([receive.responses, grpc.gateway.isIdle], [[], false])
    held.shift()?.()
    const [got] = messagesIn(await grpc.settled(receive.ended))
    const ack = grpc.client.post('AckMessage', {
      topic,
      group: { name: 'g' },
      entries: [{ ...got?.systemProperties }],
    })
    await grpc.until(() => held.length > 0)
    grpc.gateway.abort()
    held.shift()?.()
    assert.deepEqual((await grpc.settled(ack.ended)).responses, [])
  })
})
