import { deflateSync } from 'node:zlib'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { message } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { ClientVersion } from '#ternmq/protocol/frame/client-version.ts'
import { decodeCommand, encodeCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { FaultLog } from '../../harness/test-system.ts'
import { COSTLY_JSON, exchange, type MeasuredBroker, MIB, type Requests } from './measured-broker.ts'

export const HTTP_REQUESTS: Requests = {
  ...withCostlyJson('message send', 8 * MIB, (broker, json) =>
    post(broker, `{"topic":"orders","body":${json}}`),
  ),
  'a message with many keys': (broker) =>
    post(broker, JSON.stringify({ topic: 'orders', body: 'a', keys: 'ab '.repeat(2_700_000) })),
}

export const GRPC_REQUESTS: Requests = {
  '10,000 messages': (broker) =>
    send(
      broker,
      Array.from({ length: 10_000 }, () => message('orders', Buffer.alloc(350))),
    ),
  'empty messages': (broker) => send(broker, Array(1_000_000).fill({})),
  'a message with empty keys': (broker) =>
    send(broker, [message('orders', 'a', { keys: Array(290_000).fill('') })]),
}

export const REMOTING_REQUESTS: Requests = {
  ...withCostlyJson('heartbeat', MIB, (broker, json) =>
    exchange(
      broker.at('broker'),
      encodeCommand({ code: RequestCode.HEART_BEAT, opaque: 1, body: Buffer.from(`{"a":${json}}`) }),
    ),
  ),
  ...withCostlyJson('registration', 16 * MIB, (broker, json) =>
    register(broker, Buffer.from(`{"a":${json}}`), false),
  ),
  'a registration of short topics': (broker) => {
    const topics = Array.from({ length: 590_000 }, (_, index) => index.toString(36)).map(
      (name) => `"${name}":{"topicName":"${name}"}`,
    )
    return register(
      broker,
      Buffer.from(`{"topicConfigSerializeWrapper":{"topicConfigTable":{${topics.join()}}}}`),
      false,
    )
  },
  ...Object.fromEntries(
    [1_200_000, 249_000].map((length) => [
      `a compressed registration of ${length} topics`,
      (broker: MeasuredBroker) =>
        registerCompressed(
          broker,
          Array.from({ length }, (_, index) => `t${index.toString(36)} 1 1 6 MULTI_TAG`),
          [],
        ),
    ]),
  ),
  'a compressed registration of spaces': (broker) => registerCompressed(broker, [' '.repeat(31 * MIB)], []),
  'a compressed registration of attributes': (broker) => {
    const attributes = JSON.stringify(
      Object.fromEntries(Array.from({ length: 1030 }, (_, index) => [index.toString(36), ''])),
    )
    return registerCompressed(
      broker,
      Array.from({ length: 4000 }, (_, index) => `t${index} 1 1 6 MULTI_TAG ${attributes}`),
      [],
    )
  },
  'a compressed registration of mappings': (broker) =>
    registerCompressed(
      broker,
      [],
      Array.from({ length: 1000 }, (_, index) => `{"topic":"t${index}","a":[${'{},'.repeat(10_000)}0]}`),
    ),
}

function withCostlyJson(
  what: string,
  bytesMax: number,
  ask: (broker: MeasuredBroker, json: string) => Promise<unknown>,
): Requests {
  return Object.fromEntries(
    Object.entries(COSTLY_JSON).map(([name, jsonOf]) => [
      `${what} with ${name}`,
      (broker: MeasuredBroker) => ask(broker, jsonOf(bytesMax - 1024)),
    ]),
  )
}

async function post(broker: MeasuredBroker, body: string): Promise<string> {
  const { host, port } = broker.at('http')
  const headers = { 'content-type': 'application/json' }
  return (await fetch(`http://${host}:${port}/api/v1/message/send`, { method: 'POST', headers, body })).text()
}

async function send(broker: MeasuredBroker, messages: ReturnType<typeof message>[]): Promise<unknown> {
  const client = new TestGrpcClient(await new RealNet(new FaultLog()).connect(broker.at('grpc'), 60_000))
  return (await client.ask('SendMessage', { messages }).finally(() => client.destroy())).status?.message
}

async function register(broker: MeasuredBroker, body: Buffer, isCompressed: boolean): Promise<unknown> {
  const extFields = {
    ...{ clusterName: 'other', brokerName: 'other', brokerId: '0', compressed: String(isCompressed) },
    ...{ brokerAddr: `127.0.0.1:${broker.at('namesrv').port}`, haServerAddr: '' },
  }
  const command = {
    code: RequestCode.REGISTER_BROKER,
    opaque: 1,
    version: ClientVersion.V5_0_0,
    extFields,
    body,
  }
  return decodeCommand(await exchange(broker.at('namesrv'), encodeCommand(command))).remark
}

function registerCompressed(broker: MeasuredBroker, topics: string[], mappings: string[]): Promise<unknown> {
  const body = Buffer.alloc(32 * MIB)
  let at = 0
  for (const field of ['{}', topics.length, ...topics, '[]', mappings.length, ...mappings]) {
    at = body.writeInt32BE(typeof field === 'number' ? field : field.length, at)
    if (typeof field === 'string') at += body.write(field, at)
  }
  return register(broker, deflateSync(body.subarray(0, at), { level: 1 }), true)
}
