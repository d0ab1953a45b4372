import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import { type Codec, decode, encode } from '#ternmq/modules/rocketmq/grpc/codec/codec.ts'
import { Code } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import { methods } from '#ternmq/modules/rocketmq/grpc/codec/generated/service.ts'
import { StatusOnly } from '#ternmq/modules/rocketmq/grpc/stream-call.ts'
import { TestGrpc } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { testHost } from '#ternmq/store/test-kit/test-store.ts'
import { vectorLines } from './vectors.ts'

/** A line of the files in grpc/. */
interface RecordedCall {
  readonly client: string
  readonly method: keyof typeof methods
  readonly headers: Readonly<Record<string, string>>
  readonly requests: readonly string[]
  readonly responses: readonly string[]
}

const OPEN_FILES = ['grpc-java', 'grpc-go', 'grpc-node']
const SIGNED_FILE = 'grpc-java-acl'

function callsIn(files: readonly string[], method?: RecordedCall['method']): RecordedCall[] {
  const calls = files.flatMap((file) => vectorLines(`grpc/${file}.jsonl`) as unknown as RecordedCall[])
  const chosen = calls.filter((call) => method === undefined || call.method === method)
  assert.ok(chosen.length > 0)
  return chosen
}

function first<Value>(codec: Codec<Value>, messages: readonly string[]): Value {
  return decode(codec, Buffer.from(messages[0] ?? '', 'base64'))
}

/** The recorded headers in place of those of the test client. */
function headersOf({ headers }: RecordedCall): Record<string, string | undefined> {
  return { 'x-mq-client-id': undefined, ...headers, 'grpc-timeout': undefined }
}

function titleOf({ client, headers, method }: RecordedCall): string {
  return `${client} ${method} ${headers['x-case'] ?? headers['x-mq-request-id']}`
}

/** Opens a broker whose clock shows the time of the call. */
function openAt(t: TestContext, { headers }: RecordedCall): Promise<TestGrpc> {
  const time = headers['x-mq-date-time']?.replace(/(....)(..)(..)T(..)(..)(..)Z/, '$1-$2-$3T$4:$5:$6Z')
  const nowMs = Date.parse(time ?? '')
  return TestGrpc.open(t, {
    host: testHost(undefined, new VirtualClock(nowMs)),
    store: { commitLogFileBytes: 65_536 },
  })
}

/** Requests made by hand went to topics of one type. */
function typeOfTopic(topic: string): string {
  if (topic.startsWith('refused-delays')) return 'DELAY'
  return topic.startsWith('refused-') ? 'NORMAL' : 'MIXED'
}

describe('the recorded gRPC calls', () => {
  it('are read and written again without the loss of a field', () => {
    for (const call of callsIn([...OPEN_FILES, SIGNED_FILE])) {
      const { request, response } = methods[call.method] as Record<'request' | 'response', Codec<unknown>>
      const parts = [
        ...call.requests.map((text) => ({ codec: request, text })),
        ...call.responses.map((text) => ({ codec: response, text })),
      ]
      for (const { codec, text } of parts) {
        const bytes = Buffer.from(text, 'base64')
        const written = encode(codec, decode(codec, bytes) as never)
        // libraries differ in the order of fields
        assert.deepEqual([...written].sort(), [...bytes].sort(), titleOf(call))
        assert.deepEqual(decode(codec, written), decode(codec, bytes), titleOf(call))
      }
    }
  })

  it('of SendMessage get the codes that the proxy has returned', async (t) => {
    const { request, response } = methods.SendMessage
    for (const call of callsIn(OPEN_FILES, 'SendMessage')) {
      const expected = first(response, call.responses)
      // RocketMQ was busy
      if (expected.status?.code === Code.TOO_MANY_REQUESTS) continue
      const grpc = await openAt(t, call)
      const sent = first(request, call.requests)
      const topic = sent.messages[0]?.topic?.name ?? ''
      if (/^[\w-]+-plain$/.test(topic)) grpc.topic(topic, typeOfTopic(topic))
      const { entries, status } = await grpc.ask('SendMessage', sent, headersOf(call))
      assert.equal(status?.code, expected.status?.code, `${titleOf(call)}: ${status?.message}`)
      if (status?.code === Code.OK)
        assert.equal(entries.map(({ messageId }) => messageId).join(), expected.entries[0]?.messageId)
      await grpc.close()
    }
  })

  it('of other methods that are invalid by themselves get the code that the proxy has returned', async (t) => {
    const grpc = await TestGrpc.open(t)
    // these depend on the state of the broker
    const others: number[] = [Code.INVALID_RECEIPT_HANDLE, Code.UNRECOGNIZED_CLIENT_TYPE]
    const refused = callsIn(OPEN_FILES)
      .map((call) => ({ call, code: first(StatusOnly, call.responses).status?.code ?? 0 }))
      .filter(
        ({ call, code }) => call.method !== 'SendMessage' && /^400/.test(`${code}`) && !others.includes(code),
      )
    assert.ok(refused.length > 5)
    for (const { call, code } of refused) {
      const request = first(methods[call.method].request as Codec<object>, call.requests)
      for (const topic of JSON.stringify(request).match(/refused-\w+-t-[\w-]+/g) ?? []) grpc.topic(topic)
      const { status } = await grpc.ask(call.method, request, headersOf(call))
      assert.equal(status?.code, code, `${titleOf(call)}: ${status?.message}`)
    }
  })

  it('of ReceiveMessage get messages with the same fields and digests', async (t) => {
    const [send, receive] = (['SendMessage', 'ReceiveMessage'] as const).map((method) =>
      callsIn(OPEN_FILES, method).find(({ headers }) => headers['x-case'] === 'three messages'),
    )
    assert.ok(send && receive)
    const grpc = await openAt(t, send)
    const { messages } = first(methods.SendMessage.request, send.requests)
    const topic = messages[0]?.topic?.name ?? ''
    grpc.topic(topic)
    await grpc.send(...messages)
    const expected = receive.responses.flatMap(
      (text) => first(methods.ReceiveMessage.response, [text]).message ?? [],
    )
    const common = ({ systemProperties: system, ...rest }: (typeof expected)[number]) => {
      const names = Object.entries(system ?? {}).flatMap(([name, value]) => (value === undefined ? [] : name))
      return [rest, names, system?.messageId, system?.bodyDigest, system?.deliveryAttempt]
    }
    assert.equal(expected.length, 3)
    assert.deepEqual((await grpc.receive('g', topic)).map(common), expected.map(common))
  })

  it('of Telemetry get the limits that the proxy has returned', async (t) => {
    const { request, response } = methods.Telemetry
    for (const call of callsIn(OPEN_FILES, 'Telemetry').filter(({ responses }) => responses.length > 0)) {
      const grpc = await openAt(t, call)
      const stream = grpc.client.open('Telemetry', headersOf(call)).send(first(request, call.requests))
      await grpc.until(() => stream.responses.length > 0)
      const [own, expected] = [stream.responses[0], first(response, call.responses)].map((command) => {
        const { backoffPolicy, publishing, subscription } = command?.settings ?? {}
        return publishing
          ? [publishing.maxBodySize, publishing.validateMessageType, backoffPolicy]
          : [subscription?.receiveBatchSize, subscription?.longPollingTimeout]
      })
      assert.deepEqual(own, expected, titleOf(call))
      await grpc.close()
    }
  })

  it('with signatures are accepted with their secret only', async (t) => {
    let secret = ''
    const principal = (name: string) => ({
      name,
      secret,
      isSuper: true,
      mayDo: () => true,
      verdict: () => assert.fail('only for people'),
      refusal: () => undefined,
    })
    const grpc = await TestGrpc.open(t, { authority: { principal } })
    const ofUsers = callsIn([SIGNED_FILE], 'SendMessage').filter(({ headers }) =>
      headers.authorization?.includes('Credential=user-'),
    )
    assert.ok(ofUsers.length > 0)
    for (const call of ofUsers) {
      const sent = first(methods.SendMessage.request, call.requests)
      grpc.topic(sent.messages[0]?.topic?.name ?? '')
      const codeWith = async (known: string): Promise<number | undefined> => {
        secret = known
        return (await grpc.ask('SendMessage', sent, headersOf(call))).status?.code
      }
      assert.deepEqual([await codeWith('shop-secret'), await codeWith('other')], [Code.OK, Code.UNAUTHORIZED])
    }
  })
})
