import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { AccessParts } from '../../../../access/access-control.ts'
import { testAccess } from '../../../../access/test-kit/test-access.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Connection, Listener } from '../../../../base/host.ts'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import { topicConfig } from '../../../../protocol/model/topic-config.ts'
import { CONNECTION_CAPS, ConnectionBudget } from '../../../../transport/connection-budget.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import type { Draft } from '../codec/codec.ts'
import {
  ClientType,
  Code,
  type Message,
  type Status,
  type SystemProperties,
} from '../codec/generated/definition.ts'
import type { ReceiveMessageRequest } from '../codec/generated/service.ts'
import { timeOf } from '../codec/times.ts'
import { GrpcGateway } from '../grpc-gateway.ts'
import type { BrokerRoute, GrpcCluster, GrpcSettings } from '../grpc-parts.ts'
import type { MethodName, RequestOf } from '../methods.ts'
import { type ResponseOf, type TestCall, TestGrpcClient, type TestHeaders } from './test-client.ts'

const ADDRESS = { host: '10.0.0.1', port: 8081 }

/** `node:http2` needs real turns of the event loop. The virtual time moves by this much in each. */
const STEP_MS = 1
const STEPS_MAX = 20_000

interface Options
  extends NonNullable<Parameters<typeof ModuleFixture.open>[0]>,
    Partial<Pick<AccessParts, 'authority' | 'barrier'>> {
  readonly memoryBytesMax?: number
}

let messageCount = 0

/** Returns a message to send. */
export function message(
  topic: string,
  body: string | Buffer = 'body',
  system: Draft<SystemProperties> = {},
): Draft<Message> {
  return {
    topic: { name: topic },
    body: Buffer.from(body),
    systemProperties: { messageId: `ID${++messageCount}`, ...system },
  }
}

/** Returns the request of a simple consumer that hardly waits. */
export function receiveRequest(
  group: string,
  topic: string,
  given: Draft<ReceiveMessageRequest> = {},
): Draft<ReceiveMessageRequest> {
  const times = { invisibleDuration: timeOf(30_000), longPollingTimeout: timeOf(1) }
  return {
    group: { name: group },
    messageQueue: { topic: { name: topic } },
    batchSize: 32,
    ...times,
    ...given,
  }
}

export function bodiesOf(messages: readonly Message[]): string[] {
  return messages.map(({ body }) => body.toString())
}

export function messagesIn({ responses }: TestCall<'ReceiveMessage'>): Message[] {
  return responses.flatMap((response) => response.message ?? [])
}

export function assertStatus(status: Status | undefined, code: keyof typeof Code, text = /./): void {
  assert.equal(status?.code, Code[code], status?.message)
  assert.match(status.message, text)
}

/** The gRPC gateway of a test broker with one client, on a simulated network and in virtual time. */
export class TestGrpc {
  readonly test: ModuleFixture
  readonly gateway: GrpcGateway
  readonly budget: ConnectionBudget
  readonly settings: { -readonly [Name in keyof GrpcSettings]: GrpcSettings[Name] } = {
    enableTopicMessageTypeCheck: true,
    defaultInvisibleTimeMills: 60_000,
    minInvisibleTimeMillsForRecv: 10_000,
    maxDelayTimeMills: 86_400_000,
  }
  /** The brokers of its cluster, in the order of their names. */
  brokers: readonly TestGrpc[] = [this]
  /** Routes are returned when it has resolved. */
  routesLoaded: Promise<void> | undefined
  readonly #clients: TestGrpcClient[] = []
  #listener: Listener | undefined
  #closing: Promise<void> | undefined

  private constructor({ authority, barrier, memoryBytesMax, ...options }: Options) {
    this.test = ModuleFixture.open(options)
    const { broker, clock, turn } = this.test
    this.budget = new ConnectionBudget(clock, {
      ...CONNECTION_CAPS,
      ...(memoryBytesMax && { memory: { bufferBytes: memoryBytesMax } }),
    })
    const cluster: GrpcCluster = {
      routeOf: async (topic) => {
        await this.routesLoaded
        return this.brokers.flatMap((each) => each.#routeOf(topic))
      },
      unavailableOf: () => [],
      forward: async ({ brokerName }, call) => {
        const other = this.brokers.find(({ test }) => test.broker.settings.brokerName === brokerName)
        if (!other) throw new MqError('notFound', `there is no broker ${brokerName}`)
        return other.gateway.handleForwarded(call)
      },
    }
    this.gateway = new GrpcGateway(broker, {
      turn,
      budget: this.budget,
      settings: this.settings,
      cluster,
      access: testAccess(broker, { authority, barrier }),
    })
  }

  /** It is closed after the test. */
  static async open(t: Pick<TestContext, 'after'>, options: Options = {}): Promise<TestGrpc> {
    const grpc = new TestGrpc(options)
    t.after(() => grpc.close())
    grpc.#listener = await grpc.settled(
      grpc.test.host.net.listen(ADDRESS, (connection) => grpc.gateway.accept(connection)),
    )
    await grpc.connect()
    return grpc
  }

  /** The first client. */
  get client(): TestGrpcClient {
    return this.#clients[0] as TestGrpcClient
  }

  topic(name: string, type = 'MIXED', queueNums = 4): void {
    const attributes = new Map([['message.type', type]])
    this.test.broker.topics.put(
      topicConfig(name, { readQueueNums: queueNums, writeQueueNums: queueNums, attributes }),
    )
  }

  group(name: string, given: Parameters<typeof subscriptionGroupConfig>[1] = {}): void {
    this.test.broker.groups.put(subscriptionGroupConfig(name, given))
  }

  /** Resolves only while the time moves. */
  dial(): Promise<Connection> {
    return this.test.host.net.connect(ADDRESS, 3000)
  }

  connectPlain(): Promise<Connection> {
    return this.settled(this.dial())
  }

  async connect(headers?: TestHeaders, settings?: { initialWindowSize?: number }): Promise<TestGrpcClient> {
    const client = new TestGrpcClient(await this.connectPlain(), headers, settings)
    this.#clients.push(client)
    return client
  }

  ask<Name extends MethodName>(
    name: Name,
    request: Draft<RequestOf<Name>>,
    headers?: TestHeaders,
  ): Promise<ResponseOf<Name>> {
    return this.settled(this.client.ask(name, request, headers))
  }

  /** Sends messages, which must succeed. */
  async send(...messages: Draft<Message>[]): Promise<ResponseOf<'SendMessage'>['entries']> {
    const { entries, status } = await this.ask('SendMessage', { messages })
    assertStatus(status, 'OK')
    return entries
  }

  /** Receives, which must not be refused. */
  async receive(...given: Parameters<typeof receiveRequest>): Promise<Message[]> {
    const call = await this.settled(this.client.post('ReceiveMessage', receiveRequest(...given)).ended)
    const messages = messagesIn(call)
    assertStatus(call.responses[0]?.status, messages.length > 0 ? 'OK' : 'MESSAGE_NOT_FOUND')
    return messages
  }

  async ack(group: string, ...messages: Message[]): Promise<Status | undefined> {
    const entries = messages.map(({ systemProperties }) => ({ ...systemProperties }))
    return (await this.ask('AckMessage', { group: { name: group }, topic: messages[0]?.topic, entries }))
      .status
  }

  /** Opens the Telemetry stream of a push consumer or, without a group, of a producer. Waits for the response. */
  async telemetry(topic: string, group?: string, client = this.client): Promise<TestCall<'Telemetry'>> {
    const subscription = { group: { name: group }, subscriptions: [{ topic: { name: topic } }] }
    const settings = group
      ? { clientType: ClientType.PUSH_CONSUMER, subscription }
      : { clientType: ClientType.PRODUCER, publishing: { topics: [{ name: topic }] } }
    const call = client.open('Telemetry').send({ settings })
    await this.until(() => call.responses.length > 0)
    return call
  }

  /** Lets all brokers work until the condition holds. */
  async until(isDone: () => boolean): Promise<void> {
    for (let step = 0; !isDone(); step++) {
      assert.ok(step < STEPS_MAX, `still waiting for ${isDone}`)
      for (const { test } of this.brokers) await test.clock.advance(STEP_MS)
    }
  }

  async settled<Value>(promise: Promise<Value>): Promise<Value> {
    let isSettled = false
    const done = (): void => {
      isSettled = true
    }
    promise.then(done, done)
    await this.until(() => isSettled)
    return promise
  }

  /** Delivers what is under way, lets time pass, and delivers what that has caused. */
  async pass(ms: number): Promise<void> {
    const deliver = async (): Promise<void> => {
      let left = 30
      await this.until(() => left-- === 0)
    }
    await deliver()
    await this.test.clock.advance(ms)
    await deliver()
  }

  /** Stops the broker, and starts another one on its store. */
  async restart(t: TestContext): Promise<TestGrpc> {
    await this.close()
    return TestGrpc.open(t, { host: this.test.host })
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    for (const client of this.#clients) client.destroy()
    await this.settled(Promise.all([this.#listener?.close(), this.gateway.drain()]))
    await this.test.clock.advanceUntilSettled(this.test.close(), 60_000)
  }

  #routeOf(topic: string): BrokerRoute[] {
    const { settings, topics } = this.test.broker
    const config = topics.get(topic)?.config
    if (!config) return []
    const messageType = config.attributes.get('message.type') ?? 'NORMAL'
    return [{ ...config, brokerName: settings.brokerName, addresses: [ADDRESS], messageType }]
  }
}
