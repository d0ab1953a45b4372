import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { type Codec, decode, encode } from '#ternmq/gateways/grpc/codec/codec.ts'
import { Code } from '#ternmq/gateways/grpc/codec/generated/definition.ts'
import {
  methods,
  ReceiveMessageResponse,
  SendMessageRequest,
  TelemetryCommand,
} from '#ternmq/gateways/grpc/codec/generated/service.ts'
import type { MethodName } from '#ternmq/gateways/grpc/methods.ts'
import { StatusOnly } from '#ternmq/gateways/grpc/stream-call.ts'
import { TestGrpc } from '#ternmq/gateways/grpc/test-kit/test-grpc.ts'

interface Recorded {
  readonly client: string
  readonly method: MethodName
  readonly headers: Record<string, string>
  readonly requests: string[]
  readonly responses: string[]
}

const folder = new URL('../../../test/vectors/grpc/', import.meta.url)
const calls: Recorded[] = readdirSync(folder)
  .filter((name) => name.endsWith('.jsonl'))
  .flatMap((name) => readFileSync(new URL(name, folder), 'utf8').trim().split('\n'))
  .map((line) => JSON.parse(line))

const bytesOf = (text = '') => Buffer.from(text, 'base64')
const codeOf = ({ responses }: Recorded) => decode(StatusOnly, bytesOf(responses[0])).status?.code ?? 0

/** Returns the names of the fields that are set. */
const fieldsOf = (value: object = {}) =>
  Object.entries(value).flatMap(([name, field]) => (field === undefined ? [] : name))

describe("the calls recorded from RocketMQ's proxy", () => {
  it('are read, and written again with the same bytes', () => {
    assert.ok(calls.length > 100)
    for (const { client, method, requests, responses } of calls) {
      const { request, response } = methods[method] as { request: Codec<unknown>; response: Codec<unknown> }
      const again = (codec: Codec<unknown>, text: string) =>
        encode(codec, decode(codec, bytesOf(text)) as object)
      for (const text of responses) assert.deepEqual(again(response, text), bytesOf(text), method)
      // the order of fields is free, and only Java sorts them
      for (const text of requests) {
        if (client.startsWith('JAVA')) assert.deepEqual(again(request, text), bytesOf(text), method)
        else assert.deepEqual(decode(request, again(request, text)), decode(request, bytesOf(text)), method)
      }
    }
  })

  it('get the same code if they are invalid by themselves', async (t) => {
    const grpc = await TestGrpc.open(t, { settings: { timerMaxDelaySec: 1e10 } })
    grpc.settings.maxDelayTimeMills = 1e13
    // the others depend on the state of the broker, or on the time
    const { ILLEGAL_DELIVERY_TIME, INVALID_RECEIPT_HANDLE, UNRECOGNIZED_CLIENT_TYPE } = Code
    const others: number[] = [ILLEGAL_DELIVERY_TIME, INVALID_RECEIPT_HANDLE, UNRECOGNIZED_CLIENT_TYPE]
    const refused = calls.filter(
      (call) => /^(400|413|431)/.test(String(codeOf(call))) && !others.includes(codeOf(call)),
    )
    assert.ok(refused.length > 20)
    for (const recorded of refused) {
      const { headers, method, requests } = recorded
      const request = decode<unknown>(
        methods[method].request,
        bytesOf(requests[0]),
      ) as Partial<SendMessageRequest>
      const name = JSON.stringify(request).match(/"name":"(refused-\w+-t-[\w-]+)"/)?.[1]
      if (name) grpc.topic(name, name.startsWith('refused-delays') ? 'DELAY' : 'NORMAL')
      const { status } = await grpc.ask(method, request, { 'x-mq-client-id': headers['x-mq-client-id'] })
      assert.equal(status?.code, codeOf(recorded), `${headers['x-case']}: ${status?.message}`)
    }
  })

  it('get the same settings, apart from those of the group and of lite topics', async (t) => {
    const grpc = await TestGrpc.open(t)
    const accepted = calls.filter((call) => call.method === 'Telemetry' && codeOf(call) === Code.OK)
    assert.ok(accepted.length > 5)
    for (const { requests, responses } of accepted) {
      const call = grpc.client.open('Telemetry').send(decode(TelemetryCommand, bytesOf(requests[0])))
      await grpc.until(() => call.responses.length > 0)
      const [own, wanted] = [
        call.responses[0]?.settings,
        decode(TelemetryCommand, bytesOf(responses[0])).settings,
      ]
      const common = (settings: typeof own) =>
        settings?.subscription
          ? {
              ...settings,
              backoffPolicy: fieldsOf(settings.backoffPolicy).length,
              subscription: {
                ...settings.subscription,
                fifo: 0,
                liteSubscriptionQuota: 0,
                maxLiteTopicSize: 0,
              },
            }
          : settings
      assert.deepEqual(common(own), common(wanted))
    }
  })

  it('get a message with the same fields and digest', async (t) => {
    const grpc = await TestGrpc.open(t)
    const [send, receive] = (['SendMessage', 'ReceiveMessage'] as const).map((name) =>
      calls.find(({ headers, method }) => method === name && headers['x-case'] === 'three messages'),
    )
    const { messages } = decode(SendMessageRequest, bytesOf(send?.requests[0]))
    const topic = messages[0]?.topic?.name ?? ''
    grpc.topic(topic, 'NORMAL')
    await grpc.send(...messages)
    const wanted = (receive?.responses ?? []).flatMap(
      (text) => decode(ReceiveMessageResponse, bytesOf(text)).message ?? [],
    )
    const common = ({ systemProperties: system, ...rest }: (typeof wanted)[number]) => [
      rest,
      fieldsOf(system),
      system?.messageId,
      system?.bodyDigest,
      system?.deliveryAttempt,
    ]
    assert.equal(wanted.length, 3)
    assert.deepEqual((await grpc.receive('g', topic)).map(common), wanted.map(common))
  })
})
