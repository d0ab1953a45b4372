import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { deflateSync } from 'node:zlib'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { COMPRESSION_FLAGS } from '../../../../protocol/message/message-body.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { Draft } from '../codec/codec.ts'
import {
  type Code,
  DigestType,
  Encoding,
  FilterType,
  type Message,
  MessageType,
} from '../codec/generated/definition.ts'
import type { ReceiveMessageRequest } from '../codec/generated/service.ts'
import { timeOf } from '../codec/times.ts'
import {
  assertStatus,
  bodiesOf,
  message,
  messagesIn,
  receiveRequest,
  TestGrpc,
} from '../test-kit/test-grpc.ts'
import { pollingMsOf, timeoutMsOf } from './polling-time.ts'

const names = { group: { name: 'g' }, topic: { name: 'orders' } }
const PUSH = { autoRenew: true, invisibleDuration: undefined }
const WAITING = { longPollingTimeout: timeOf(20_000) }

async function opened(t: TestContext, options?: Parameters<typeof TestGrpc.open>[1], queueNums = 1) {
  const grpc = await TestGrpc.open(t, options)
  grpc.topic('orders', 'MIXED', queueNums)
  return grpc
}

const attemptsOf = (messages: Message[]) =>
  messages.map(({ body, systemProperties }) => `${body}#${systemProperties?.deliveryAttempt}`)
const handleOf = (given: Message | undefined) => given?.systemProperties?.receiptHandle

describe('ReceiveMessage', () => {
  it('returns the fields that were sent, and no others', async (t) => {
    const grpc = await opened(t)
    const sent = {
      messageId: 'M1',
      tag: 'paid',
      keys: ['a', 'b'],
      bornHost: 'shop-1',
      bornTimestamp: timeOf(1234),
      messageGroup: 'c7',
    }
    const userProperties = new Map([['city', 'Köln']])
    await grpc.send({ ...message('orders', 'abc', sent), userProperties })
    const [got] = await grpc.receive('g', 'orders')
    assert.deepEqual(got?.userProperties, userProperties)
    assert.deepEqual(got.systemProperties, {
      ...got.systemProperties,
      ...sent,
      bodyDigest: { type: DigestType.MD5, checksum: '900150983CD24FB0D6963F7D28E17F72' },
      bodyEncoding: Encoding.IDENTITY,
      messageType: MessageType.FIFO,
      deliveryAttempt: 1,
      queueOffset: 0,
    })
  })

  it('decompresses the bodies of remoting clients, and survives their clocks', async (t) => {
    const grpc = await opened(t)
    const body = Buffer.alloc(1_000_000, 'x')
    const compressed = {
      topic: 'orders',
      body: deflateSync(body),
      sysFlag: COMPRESSION_FLAGS.zlib,
      clientAheadMs: -1e15,
    }
    for (let count = 0; count < 3; count++) await grpc.test.send(compressed)
    await grpc.test.send({ ...compressed, body: 'not zlib' })
    const messages = await grpc.receive('g', 'orders')
    assert.deepEqual(
      messages.map((each) => each.body.equals(body)),
      [true, true, true, false],
    )
    assert.equal(messages[3]?.systemProperties?.bodyEncoding, Encoding.GZIP)
    assert.deepEqual(messages[0]?.systemProperties?.bornTimestamp, timeOf(0))
  })

  it('waits for a message in any queue, and ends empty in time', async (t) => {
    const grpc = await opened(t, {}, 4)
    const calls = ['g', 'other'].map((group, index) =>
      grpc.client.post(
        'ReceiveMessage',
        receiveRequest(group, 'orders', {
          ...WAITING,
          filterExpression: { expression: index ? 'none' : '*' },
        }),
      ),
    )
    await grpc.pass(15_000)
    await grpc.test.send({ topic: 'orders', queueId: 3, body: 'late' })
    await grpc.pass(100)
    assert.deepEqual(
      calls.map((call) => bodiesOf(messagesIn(call))),
      [['late'], []],
    )
    assert.deepEqual(
      calls.map(({ isClosed }) => isClosed),
      [true, false],
    )
    await grpc.pass(5000)
    assertStatus(calls[1]?.responses[0]?.status, 'MESSAGE_NOT_FOUND')
    assert.equal(calls[1]?.grpcStatus, 0)
  })

  it('takes no message for a call that was cancelled', async (t) => {
    const grpc = await opened(t)
    const call = grpc.client.post('ReceiveMessage', receiveRequest('g', 'orders', WAITING))
    await grpc.pass(100)
    call.stream.close(8)
    await grpc.pass(100)
    assert.equal(
      grpc.test.broker
        .feature(rocketmqModel)
        .popRequests.countOf({ group: 'g', topic: 'orders', queueId: -1 }),
      0,
    )
    await grpc.send(message('orders'))
    assert.deepEqual(attemptsOf(await grpc.receive('g', 'orders')), ['body#1'])
  })

  it('filters by exact tags and by SQL', async (t) => {
    const grpc = await opened(t, { settings: { enablePropertyFilter: true } })
    for (const [tag, amount] of [
      ['AaAa', '1'],
      ['BBBB', '7'],
      ['C', '9'],
    ] as const)
      await grpc.send({ ...message('orders', tag, { tag }), userProperties: new Map([['amount', amount]]) })
    assert.deepEqual(
      bodiesOf(
        await grpc.receive('a', 'orders', {
          filterExpression: { type: FilterType.TAG, expression: 'AaAa || C' },
        }),
      ),
      ['AaAa', 'C'],
    )
    assert.deepEqual(
      bodiesOf(
        await grpc.receive('b', 'orders', {
          filterExpression: { type: FilterType.SQL, expression: 'amount > 5' },
        }),
      ),
      ['BBBB', 'C'],
    )
  })

  it('names the field and the limit in each refusal', async (t) => {
    const grpc = await opened(t, {
      settings: { enablePropertyFilter: true, autoCreateSubscriptionGroup: false },
    })
    grpc.group('g')
    const cases: [Draft<ReceiveMessageRequest>, keyof typeof Code, RegExp][] = [
      [{ invisibleDuration: timeOf(9999) }, 'ILLEGAL_INVISIBLE_TIME', /invisible_duration.*10000 ms/],
      [{ invisibleDuration: timeOf(43_200_001) }, 'ILLEGAL_INVISIBLE_TIME', /43200000 ms/],
      [{ batchSize: 0 }, 'BAD_REQUEST', /batch_size/],
      [{ group: { name: 'a b' } }, 'ILLEGAL_CONSUMER_GROUP', /a b/],
      [{ group: { name: 'missing' } }, 'CONSUMER_GROUP_NOT_FOUND', /missing/],
      [{ messageQueue: { topic: { name: 'missing' } } }, 'TOPIC_NOT_FOUND', /missing/],
      [{ filterExpression: { expression: '||' } }, 'ILLEGAL_FILTER_EXPRESSION', /no tag/],
      [{ filterExpression: { type: FilterType.SQL, expression: 'a >' } }, 'ILLEGAL_FILTER_EXPRESSION', /./],
      [WAITING, 'ILLEGAL_POLLING_TIME', /long_polling_timeout.*5000 ms/],
    ]
    for (const [given, code, text] of cases)
      assertStatus(
        (await grpc.ask('ReceiveMessage', receiveRequest('g', 'orders', given), { 'grpc-timeout': '3S' }))
          .status,
        code,
        text,
      )
  })

  it('waits for the quota of its group', async (t) => {
    const grpc = await opened(t)
    grpc.test.broker.quotas.setRules('pull group:g 1/s')
    await grpc.send(...[...'abcdef'].map((body) => message('orders', body)))
    assert.equal((await grpc.receive('g', 'orders', { batchSize: 5 })).length, 5)
    assertStatus(
      (await grpc.ask('ReceiveMessage', receiveRequest('g', 'orders'))).status,
      'TOO_MANY_REQUESTS',
      /quota/,
    )
    const call = grpc.client.post('ReceiveMessage', receiveRequest('g', 'orders', WAITING))
    await grpc.pass(1000)
    assert.deepEqual(call.responses, [])
    await grpc.pass(6000)
    assert.deepEqual(bodiesOf(messagesIn(call)), ['f'])
  })
})

describe('pollingMsOf', () => {
  it('ends before the deadline, however the client states it', () => {
    const cases = [
      [20_000, '23S'],
      [40_000, '40000m'],
      [undefined, '8000000u'],
      [undefined, '20S'],
      [undefined, undefined],
      [0, '3S'],
      [1000, '4S'],
      [5000, undefined],
    ] as const
    const times = cases.map(([ms, header]) =>
      pollingMsOf(ms === undefined ? ms : timeOf(ms), timeoutMsOf(header)),
    )
    assert.deepEqual(times, [20_000, 20_000, 6000, 15_000, 20_000, 1500, 1000, 5000])
  })
})

describe('a received message', () => {
  it('comes again until it is acknowledged, and becomes a dead letter after its last attempt', async (t) => {
    const grpc = await opened(t)
    grpc.group('g', { retryMaxTimes: 1 })
    await grpc.send(message('orders', 'good'), message('orders', 'bad', { messageId: 'BAD' }))
    const first = await grpc.receive('g', 'orders')
    await grpc.pass(31_000)
    assertStatus(await grpc.ack('g', ...first), 'INVALID_RECEIPT_HANDLE', /expired/)
    const second = await grpc.receive('g', 'orders')
    assert.deepEqual(attemptsOf(second), ['good#2', 'bad#2'])
    assert.equal(second[0]?.topic?.name, 'orders')
    assertStatus(await grpc.ack('g', ...second.slice(0, 1), ...first.slice(1)), 'MULTIPLE_RESULTS')
    await grpc.pass(31_000)
    assert.deepEqual(await grpc.receive('g', 'orders'), [])
    const dead = await grpc.receive('reader', '%DLQ%g')
    assert.deepEqual(
      dead.map((each) => each.systemProperties?.deadLetterQueue),
      [{ topic: 'orders', messageId: 'BAD' }],
    )
    assertStatus(await grpc.ack('reader', ...dead), 'OK')
  })

  it('gets a new handle with a new invisible time', async (t) => {
    const grpc = await opened(t)
    await grpc.send(message('orders'))
    const [got] = await grpc.receive('g', 'orders')
    const change = (receiptHandle: string | undefined, ms: number) =>
      grpc.ask('ChangeInvisibleDuration', { ...names, receiptHandle, invisibleDuration: timeOf(ms) })
    const refused = await change(handleOf(got), 43_200_001)
    assertStatus(refused.status, 'ILLEGAL_INVISIBLE_TIME')
    assert.equal(refused.receiptHandle, handleOf(got))
    assertStatus((await change('bad', 1000)).status, 'INVALID_RECEIPT_HANDLE', /"bad"/)
    const { receiptHandle } = await change(handleOf(got), 90_000)
    await grpc.pass(60_000)
    assert.deepEqual(await grpc.receive('g', 'orders'), [])
    assertStatus((await change(receiptHandle, 0)).status, 'OK')
    await grpc.pass(500)
    assert.deepEqual(attemptsOf(await grpc.receive('g', 'orders')), ['body#2'])
  })
})

describe('a FIFO group', () => {
  async function fifo(t: TestContext) {
    const grpc = await opened(t)
    grpc.group('g', { consumeMessageOrderly: true, retryMaxTimes: 1 })
    for (const body of 'ab') await grpc.send(message('orders', body, { messageGroup: 'x' }))
    return { grpc, next: (given = {}) => grpc.receive('g', 'orders', { batchSize: 1, ...given }) }
  }

  it('gets a message only after the one before it, and again for the same attempt id', async (t) => {
    const { grpc, next } = await fifo(t)
    assert.deepEqual(attemptsOf(await next({ attemptId: 'one' })), ['a#1'])
    assert.deepEqual(await next({ attemptId: 'two' }), [])
    const again = await next({ attemptId: 'one' })
    assert.deepEqual(attemptsOf(again), ['a#1'])
    await grpc.ack('g', ...again)
    assert.deepEqual(attemptsOf(await next()), ['b#1'])
  })

  it('continues after its client has moved a message to the dead letters, once', async (t) => {
    const { grpc, next } = await fifo(t)
    const request = { ...names, receiptHandle: handleOf((await next())[0]) }
    for (let count = 0; count < 2; count++)
      assertStatus((await grpc.ask('ForwardMessageToDeadLetterQueue', request)).status, 'OK')
    assert.deepEqual(await grpc.test.bodies('%DLQ%g'), ['a'])
    assert.deepEqual(bodiesOf(await next()), ['b'])
  })

  it('continues after a message that is never acknowledged has had its attempts', async (t) => {
    const { grpc, next } = await fifo(t)
    const seen = []
    for (let round = 0; round < 4; round++) {
      seen.push(attemptsOf(await next()).join())
      await grpc.pass(31_000)
    }
    assert.deepEqual(seen, ['a#1', 'a#2', '', 'b#1'])
    assert.deepEqual(await grpc.test.bodies('%DLQ%g'), ['a'])
  })
})

describe('the receipt of a push consumer', () => {
  async function held(t: TestContext, consumeMessageOrderly = false) {
    const grpc = await opened(t)
    grpc.group('g', { consumeMessageOrderly })
    await grpc.send(message('orders'))
    const messages = await grpc.receive('g', 'orders', { ...PUSH, attemptId: 'first' })
    assert.equal(messages.length, 1)
    return { grpc, messages }
  }

  for (const isFifo of [false, true]) {
    it(`is renewed, and its handle outlasts a restart (FIFO: ${isFifo}) [sweep]`, async (t) => {
      const { grpc: before, messages } = await held(t, isFifo)
      for (let minute = 0; minute < 3; minute++) {
        await before.pass(60_000)
        assert.deepEqual(await before.receive('g', 'orders'), [])
      }
      const grpc = await before.restart(t)
      assertStatus(await grpc.ack('g', ...messages), 'OK')
      await grpc.pass(70_000)
      assert.deepEqual(await grpc.receive('g', 'orders'), [])
    })

    it(`is not renewed after the client has asked for a retry (FIFO: ${isFifo})`, async (t) => {
      const { grpc, messages } = await held(t, isFifo)
      await grpc.ask('ChangeInvisibleDuration', {
        ...names,
        receiptHandle: handleOf(messages[0]),
        invisibleDuration: timeOf(5000),
      })
      await grpc.pass(5500)
      assert.deepEqual(attemptsOf(await grpc.receive('g', 'orders')), ['body#2'])
    })
  }

  it("comes again after the group's delay if an early client for Node.js asks for none", async (t) => {
    const grpc = await opened(t)
    grpc.client.headers = { ...grpc.client.headers, 'x-mq-language': 'HTTP', 'x-mq-client-version': '1.0.8' }
    grpc.group('g', {
      groupRetryPolicy: { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [4000, 9000] } },
    })
    await grpc.send(message('orders'))
    let [got] = await grpc.receive('g', 'orders', PUSH)
    for (const delayMs of [4000, 9000, 9000]) {
      await grpc.ask('ChangeInvisibleDuration', { ...names, receiptHandle: handleOf(got) })
      await grpc.pass(delayMs - 1000)
      assert.deepEqual(await grpc.receive('g', 'orders', PUSH), [])
      await grpc.pass(2000)
      ;[got] = await grpc.receive('g', 'orders', PUSH)
    }
    assert.equal(got?.systemProperties?.deliveryAttempt, 4)
  })

  it('is not renewed after its connection is lost', async (t) => {
    const { grpc } = await held(t)
    grpc.client.destroy()
    await grpc.pass(61_000)
    const other = await grpc.connect()
    assert.equal(
      messagesIn(await grpc.settled(other.post('ReceiveMessage', receiveRequest('g', 'orders')).ended))
        .length,
      1,
    )
  })

  it('is not renewed if the client repeats its attempt [sweep]', async (t) => {
    const { grpc } = await held(t)
    assert.deepEqual(await grpc.receive('g', 'orders', { ...PUSH, attemptId: 'first' }), [])
    await grpc.pass(61_000)
    assert.deepEqual(attemptsOf(await grpc.receive('g', 'orders')), ['body#2'])
  })

  it('ends soon after its client has shut down', async (t) => {
    const { grpc } = await held(t)
    assertStatus((await grpc.ask('NotifyClientTermination', names)).status, 'OK')
    await grpc.pass(1500)
    assert.deepEqual(attemptsOf(await grpc.receive('g', 'orders')), ['body#2'])
  })
})

describe('a group with a member that pulls', () => {
  it('leaves its queues and the retry topic to it, until it has left', async (t) => {
    const grpc = await opened(t, {}, 4)
    const { broker } = grpc.test
    await grpc.telemetry('orders', 'g', await grpc.connect({ 'x-mq-client-id': 'a' }))
    grpc.test.consume('g', ['orders'], 1000)
    assert.deepEqual(broker.clients.consumerGroup('g')?.clientIds.toSorted(), ['client-1000', '~a'])
    for (const queueId of [0, 1, 2, 3])
      await grpc.test.send({ topic: 'orders', queueId, body: `q${queueId}` })
    assert.deepEqual(bodiesOf(await grpc.receive('g', 'orders')).sort(), ['q2', 'q3'])
    const waiting = grpc.client.post('ReceiveMessage', receiveRequest('g', 'orders', WAITING))
    await grpc.pass(100)
    broker.queries.commit('g', { topic: 'orders', queueId: 0 }, 1)
    broker.lifecycle.connectionClosed(1000)
    await grpc.pass(100)
    assertStatus(waiting.responses[0]?.status, 'MESSAGE_NOT_FOUND')
    assert.deepEqual(bodiesOf(await grpc.receive('g', 'orders')), ['q1'])
  })
})

it('a message comes again although the first write of its retry has failed', async (t) => {
  const host = testHost()
  const disk = new FaultyDisk({ clock: host.clock, capacityBytes: 2 ** 30 })
  const grpc = await TestGrpc.open(t, { host: { ...host, disk } })
  grpc.topic('orders')
  await grpc.send(message('orders', 'kept'))
  await grpc.receive('g', 'orders')
  let writeCount = 0
  disk.fail(({ kind, path }) => kind === 'write' && path.includes('/commitlog/') && writeCount++ === 0, 'EIO')
  await grpc.pass(35_000)
  assert.deepEqual(bodiesOf(await grpc.receive('g', 'orders')), ['kept'])
})
