import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClientType, Code, Language } from '../codec/generated/definition.ts'
import { msOf } from '../codec/times.ts'
import { GrpcStatus } from '../status.ts'
import { assertStatus, TestGrpc } from '../test-kit/test-grpc.ts'

const group = { name: 'g' }
const heartbeat = { group, clientType: ClientType.PUSH_CONSUMER }

const membersOf = (grpc: TestGrpc) => grpc.test.broker.clients.consumerGroup('g')?.clients ?? []

describe('the settings of a client', () => {
  it('get the limits of the broker for a producer', async (t) => {
    const grpc = await TestGrpc.open(t, { settings: { maxMessageSize: 1000 } })
    const [{ settings, status } = {}] = (await grpc.telemetry('orders')).responses
    assertStatus(status, 'OK')
    assert.deepEqual(
      [settings?.publishing?.maxBodySize, settings?.publishing?.validateMessageType],
      [1000, true],
    )
    assert.equal(settings?.backoffPolicy?.maxAttempts, 3)
  })

  it("get the group's order and backoff for a consumer, and again when these change", async (t) => {
    const grpc = await TestGrpc.open(t)
    const { responses } = await grpc.telemetry('orders', 'g')
    const changeTo = async (given: Parameters<TestGrpc['group']>[1]) => {
      grpc.group('g', given)
      await grpc.ask('Heartbeat', heartbeat)
      return responses.at(-1)?.settings
    }
    await changeTo({})
    assert.equal(responses.length, 1)
    assert.equal(responses[0]?.settings?.backoffPolicy?.customizedBackoff?.next.length, 18)
    const groupRetryPolicy = { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [500, 2000] } } as const
    const custom = await changeTo({ consumeMessageOrderly: true, retryMaxTimes: 2, groupRetryPolicy })
    assert.deepEqual([custom?.subscription?.fifo, custom?.backoffPolicy?.maxAttempts], [true, 3])
    assert.deepEqual(custom?.backoffPolicy?.customizedBackoff?.next.map(msOf), [500, 2000])
    const growing = await changeTo({
      groupRetryPolicy: { type: 'EXPONENTIAL', exponentialRetryPolicy: { multiplier: 3 } },
    })
    assert.equal(growing?.backoffPolicy?.exponentialBackoff?.multiplier, 3)
    const invalid = await changeTo({
      groupRetryPolicy: { type: 'CUSTOMIZED', customizedRetryPolicy: { next: 'soon' } },
    })
    assert.equal(invalid?.backoffPolicy?.customizedBackoff?.next.length, 18)
  })

  it('get the backoff of a FIFO group in the form that early clients for Node.js read', async (t) => {
    const grpc = await TestGrpc.open(t)
    const groupRetryPolicy = {
      type: 'CUSTOMIZED',
      customizedRetryPolicy: { next: [500, 900, 2000, 60_000] },
    } as const
    grpc.group('g', { consumeMessageOrderly: true, retryMaxTimes: 3, groupRetryPolicy })
    const policyFor = async (version: string) => {
      const userAgent = { language: Language.NODE_JS, version }
      const settings = { clientType: ClientType.PUSH_CONSUMER, subscription: { group }, userAgent }
      const { responses } = grpc.client.open('Telemetry').send({ settings })
      await grpc.pass(100)
      return responses[0]?.settings?.backoffPolicy
    }
    const { exponentialBackoff: curve, maxAttempts } = (await policyFor('1.0.8')) ?? {}
    assert.deepEqual(
      [maxAttempts, curve?.initial?.seconds, curve?.max?.seconds, curve?.multiplier],
      [4, 500, 2000, 2],
    )
    assert.equal((await policyFor('1.1.0'))?.customizedBackoff?.next.length, 4)
  })

  it('are repeated for an early client for Node.js with several topics, which may miss them', async (t) => {
    const grpc = await TestGrpc.open(t)
    const userAgent = { language: Language.NODE_JS, version: '1.0.8' }
    const topics = [{ name: 'orders' }, { name: 'payments' }]
    const settings = { clientType: ClientType.PRODUCER, publishing: { topics }, userAgent }
    const { responses } = grpc.client.open('Telemetry').send({ settings })
    await grpc.pass(100_000)
    assert.equal(responses.length, 6)
    assert.deepEqual(responses.at(-1), responses[0])
  })

  it('end the stream of a Java client that repeats them without heartbeats, so that it accepts its route', async (t) => {
    const grpc = await TestGrpc.open(t)
    const call = await grpc.telemetry('orders', 'g')
    const repeat = async () => {
      call.send({ settings: { clientType: ClientType.PUSH_CONSUMER, subscription: { group } } })
      await grpc.pass(100)
      return membersOf(grpc).length
    }
    assert.equal(await repeat(), 1)
    await grpc.pass(30_000)
    await grpc.ask('Heartbeat', heartbeat)
    assert.equal(await repeat(), 1)
    await grpc.pass(30_000)
    assert.equal(await repeat(), 0)
    assert.equal((await grpc.settled(call.ended)).grpcStatus, 0)
  })

  it('are refused with a status and with an error of gRPC', async (t) => {
    const grpc = await TestGrpc.open(t)
    const call = await grpc.settled((await grpc.telemetry('ä %', 'g')).ended)
    assertStatus(call.responses[0]?.status, 'ILLEGAL_TOPIC')
    assert.deepEqual(
      [call.grpcStatus, call.grpcMessage],
      [GrpcStatus.INVALID_ARGUMENT, call.responses[0]?.status?.message],
    )
    assert.deepEqual(membersOf(grpc), [])
  })
})

it('a client loses its oldest Telemetry streams beyond 32, on all its connections', async (t) => {
  const grpc = await TestGrpc.open(t)
  const other = await grpc.telemetry('orders', 'g', await grpc.connect({ 'x-mq-client-id': 'other' }))
  const calls = [await grpc.telemetry('orders', 'g', await grpc.connect())]
  while (calls.length < 34) calls.push(await grpc.telemetry('orders', 'g'))
  await grpc.pass(1)
  for (const { isClosed, responses } of calls.splice(0, 2)) {
    assertStatus(responses.at(-1)?.status, 'TOO_MANY_REQUESTS', /at most 32 Telemetry streams/)
    assert.ok(isClosed)
  }
  assert.ok([other, ...calls].every(({ isClosed }) => !isClosed))
  assert.equal(membersOf(grpc).length, 2)
})

describe('a consumer', () => {
  it('is a member with its protocol and language, once for all its connections', async (t) => {
    const grpc = await TestGrpc.open(t)
    const settings = {
      clientType: ClientType.SIMPLE_CONSUMER,
      subscription: { group },
      userAgent: { language: Language.GOLANG },
    }
    const first = grpc.client.open('Telemetry').send({ settings })
    const other = await grpc.connect()
    await grpc.settled(other.ask('Heartbeat', heartbeat))
    await grpc.until(() => first.responses.length > 0)
    other.destroy()
    await grpc.pass(100)
    const shown = membersOf(grpc).map(({ channel, clientId, language, versionText }) => [
      clientId,
      channel.protocol,
      language,
      versionText,
    ])
    assert.deepEqual(shown, [['test-client', 'grpc', 9, '5.2.2']])
  })

  const endings: Record<string, (grpc: TestGrpc) => unknown> = {
    'it shuts down': (grpc) => grpc.ask('NotifyClientTermination', { group }),
    'its connection closes': (grpc) => grpc.client.destroy(),
    'it is silent': (grpc) => grpc.pass(135_000),
  }
  for (const [name, end] of Object.entries(endings))
    for (const hasSettings of [true, false])
      it(`leaves when ${name} (with settings: ${hasSettings})`, async (t) => {
        const grpc = await TestGrpc.open(t)
        await (hasSettings ? grpc.telemetry('orders', 'g') : grpc.ask('Heartbeat', heartbeat))
        assert.equal(membersOf(grpc).length, 1)
        await end(grpc)
        await grpc.pass(100)
        assert.deepEqual(membersOf(grpc), [])
      })

  it('returns its stacks, consumes a message on request, or says that it cannot', async (t) => {
    const grpc = await TestGrpc.open(t)
    grpc.topic('orders')
    await grpc.test.send({ topic: 'orders', body: 'sample' })
    const [sample] = await grpc.test.messages('orders')
    const telemetry = await grpc.telemetry('orders', 'g')
    const popper = membersOf(grpc)[0]?.channel.popper
    assert.ok(popper && sample)
    const results = Promise.allSettled([
      popper.stackTrace(),
      popper.verify(sample),
      popper.verify(sample),
      popper.stackTrace(),
    ])
    await grpc.until(() => telemetry.responses.length === 5)
    const [, stacks, failing, unsupported] = telemetry.responses
    assert.equal(failing?.verifyMessageCommand?.message?.body.toString(), 'sample')
    telemetry.send({
      status: { code: Code.OK },
      threadStackTrace: { ...stacks?.printThreadStackTraceCommand, threadStackTrace: 'main' },
    })
    telemetry.send({
      status: { code: Code.FAILED_TO_CONSUME_MESSAGE },
      verifyMessageResult: failing.verifyMessageCommand,
    })
    telemetry.send({
      status: { code: Code.NOT_IMPLEMENTED },
      verifyMessageCommand: unsupported?.verifyMessageCommand,
    })
    await grpc.pass(10_000)
    const outcomes = (await results).map((result) =>
      result.status === 'fulfilled' ? result.value : result.reason.kind,
    )
    assert.deepEqual(outcomes, ['main', false, 'refused', 'timeout'])
  })
})
