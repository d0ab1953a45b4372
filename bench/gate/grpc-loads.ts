import assert from 'node:assert/strict'
import { decode, encodeFramed } from '#ternmq/modules/rocketmq/grpc/codec/codec.ts'
import { Code } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import {
  AckMessageRequest,
  AckMessageResponse,
  ReceiveMessageRequest,
  ReceiveMessageResponse,
  SendMessageRequest,
  SendMessageResponse,
} from '#ternmq/modules/rocketmq/grpc/codec/generated/service.ts'
import { GateBroker, LARGE_BODY, LITTLE_MEMORY, type LoadGroup, QUEUES, TOPIC } from './gate-broker.ts'
import { GrpcCalls } from './grpc-calls.ts'

/** Messages in a run. */
const COUNT = 256
const BATCH_SIZE = 32

const topic = { name: TOPIC }
const group = { name: 'gate-consumers' }

/** The second load takes the messages of the first. */
export async function grpcLoads(): Promise<LoadGroup> {
  const gate = await GateBroker.start(LITTLE_MEMORY)
  const calls = await GrpcCalls.open(gate.connect('grpc'))
  const requests = Array.from({ length: COUNT }, (_, index) => {
    const systemProperties = { messageId: String(index).padStart(34, '0'), queueId: index % QUEUES }
    return encodeFramed(SendMessageRequest, { messages: [{ topic, body: LARGE_BODY, systemProperties }] })
  })
  const loads = {
    'gRPC send, 1 KiB': () => send(calls, requests),
    'gRPC receive and acknowledge, 1 KiB': () => receive(calls),
  }
  return { gate, warmRounds: 40, loads }
}

async function send(calls: GrpcCalls, requests: readonly Buffer[]): Promise<number> {
  const { responses, us } = await calls.run('SendMessage', requests)
  checkAll(responses.map((bytes) => decode(SendMessageResponse, bytes).status))
  return us / COUNT
}

/** Like the official clients, it acknowledges each message with a call of its own. */
async function receive(calls: GrpcCalls): Promise<number> {
  const times = { invisibleDuration: { seconds: 600 }, longPollingTimeout: { seconds: 5 } }
  const request = encodeFramed(ReceiveMessageRequest, {
    group,
    messageQueue: { topic },
    batchSize: BATCH_SIZE,
    ...times,
  })
  const received = await calls.run('ReceiveMessage', new Array<Buffer>(COUNT / BATCH_SIZE).fill(request))
  const acks = received.responses
    .flatMap((bytes) => decode(ReceiveMessageResponse, bytes).message ?? [])
    .map(({ systemProperties }) =>
      encodeFramed(AckMessageRequest, { group, topic, entries: [{ ...systemProperties }] }),
    )
  const acked = await calls.run('AckMessage', acks)
  checkAll(acked.responses.map((bytes) => decode(AckMessageResponse, bytes).status))
  return (received.us + acked.us) / COUNT
}

function checkAll(statuses: readonly SendMessageResponse['status'][]): void {
  assert.equal(statuses.length, COUNT)
  for (const status of statuses) assert.equal(status?.code, Code.OK, status?.message)
}
