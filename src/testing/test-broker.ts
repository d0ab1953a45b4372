import type { Host, Logger } from '../base/host.ts'
import {
  booleanRule,
  callback,
  check,
  checkOptions,
  checkTopicName,
  count,
  finiteCount,
  invalidValueError,
  isRecord,
  LOGGER_RULE,
  oneOf,
  type Rule,
  type RulesOf,
  text,
  texts,
} from '../client/checks.ts'
import type { Client } from '../client/client.ts'
import type { ConnectOptions } from '../client/connect.ts'
import { definedOptions } from '../client/defined-options.ts'
import type { ReceivedMessage } from '../client/message/received-message.ts'
import { topicConfig } from '../protocol/model/topic-config.ts'
import { storedGroupNameOf, storedTopicNameOf } from '../protocol/model/written-names.ts'
import { checkServerRuntime } from '../server/runtime.ts'
import { loadConfig, System, TestEnvironment } from './broker-parts.ts'
import { type Duration, durationMs } from './duration.ts'
import { lagOf, storedMessages } from './stored-messages.ts'
import { TestGroup } from './test-group.ts'

/** Default number of queues per topic. It is small so that consumers get their queues assigned quickly. */
const TOPIC_QUEUES = 4

const REPLICAS_MAX = 9

/** Interval at which `waitFor` checks the topic. */
const POLL_INTERVAL_MS = 2

const PROCESS_ID = 1

/** Small store file sizes, because the in-memory disk allocates files in full. */
const smallFiles = {
  storePathRootDir: '/store',
  mappedFileSizeCommitLog: String(16 * 1024 * 1024),
  mappedFileSizeConsumeQueue: '60000',
  maxHashSlotNum: '1000',
  maxIndexNum: '4000',
}

const silentLogger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

/** Options of a test broker. */
export interface TestBrokerOptions {
  /**
   * `virtual`: time passes as usual, and `advance` moves it forward. `real`: the clock of the
   * machine. Default: `virtual`.
   */
  readonly clock?: 'virtual' | 'real'
  /** Topics to create at the start, with four queues each. Other topics are created by their first message. */
  readonly topics?: readonly string[]
  /** Runs a Raft group with this many members, from 1 to 9, each with its own disk. Default: a single broker. */
  readonly replicas?: number
  /** Serves RocketMQ's 5.x clients too, at `grpcEndpoints`. Default: false. */
  readonly grpc?: boolean
  /** Serves Kafka clients too, at `kafkaBrokers`. Default: false. */
  readonly kafka?: boolean
  /** Serves AMQP 0-9-1 (RabbitMQ) clients too, at `amqpUrl`. Default: false. */
  readonly amqp?: boolean
  /** Serves MQTT clients too, at `mqttUrl`. Default: false. */
  readonly mqtt?: boolean
  /** Serves ActiveMQ's clients too, at `openwireUrl`. Default: false. */
  readonly openwire?: boolean
  /** Serves STOMP clients too, at `stompUrl`. Default: false. */
  readonly stomp?: boolean
  /** Broker settings with RocketMQ's names (docs/reference/settings.md). Default: none. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Logger for the broker and the NameServer, with pino's methods. Default: none. */
  readonly log?: Logger
}

/** The options of `waitFor`: which messages to wait for, how many, and how long. */
export interface MessageWait {
  /** Number of messages. Default: 1. */
  readonly count?: number
  /** Selects the messages that count. Default: all messages. */
  readonly where?: (message: ReceivedMessage) => boolean
  /** Maximum real time to wait. Default: 5 s. */
  readonly within?: Duration
}

const settingsRule: Rule = {
  expected: 'an object with strings, numbers and booleans',
  accepts: (value) =>
    isRecord(value) &&
    Object.values(value).every((each) => ['string', 'number', 'boolean'].includes(typeof each)),
}

const replicasRule: Rule = {
  expected: `a whole number from 1 to ${REPLICAS_MAX}`,
  accepts: (value) => finiteCount(1).accepts(value) && Number(value) <= REPLICAS_MAX,
}

const optionRules: RulesOf<TestBrokerOptions> = {
  clock: oneOf('virtual', 'real'),
  topics: texts,
  replicas: replicasRule,
  grpc: booleanRule,
  kafka: booleanRule,
  amqp: booleanRule,
  mqtt: booleanRule,
  openwire: booleanRule,
  stomp: booleanRule,
  settings: settingsRule,
  log: LOGGER_RULE,
}

const waitRules: RulesOf<MessageWait> = {
  count: count(0),
  where: callback,
  // Any value passes here, because `durationMs` validates it later.
  within: { expected: '', accepts: () => true },
}

/**
 * Starts a NameServer and a broker in this process. They are the real servers, with a disk in
 * memory and free loopback ports. Clients in other processes can connect too.
 */
export async function createTestBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  checkServerRuntime()
  checkOptions(options, optionRules)
  for (const topic of options.topics ?? []) checkTopicName(storedTopicNameOf(topic), 'topics')
  const broker = new TestBroker(options)
  try {
    await broker.start()
    for (const topic of options.topics ?? []) await broker.createTopic(topic)
    return broker
  } catch (error) {
    await broker.close()
    throw error
  }
}

/** A broker for tests. Created by `createTestBroker`. */
export class TestBroker {
  readonly #environment: TestEnvironment
  readonly #settings: Readonly<Record<string, string>>
  readonly #clients = new Set<Client>()
  readonly #group: TestGroup
  #namesrvSystem: System | undefined
  #closing: Promise<void> | undefined

  constructor({
    clock = 'virtual',
    grpc = false,
    kafka = false,
    amqp = false,
    mqtt = false,
    openwire = false,
    stomp = false,
    replicas,
    settings = {},
    log = silentLogger,
  }: TestBrokerOptions) {
    this.#environment = new TestEnvironment({ isVirtual: clock === 'virtual', log })
    // MQTT keep-alive is turned off: clients ping in real time, so `advance` would disconnect them.
    const usual = mqtt && clock === 'virtual' && { mqttKeepAlivePercent: 0 }
    this.#settings = Object.fromEntries(
      Object.entries({ ...usual, ...settings }).map(([name, value]) => [name, String(value)]),
    )
    this.#group = new TestGroup(
      this.#environment,
      { replicas, serves: { grpc, kafka, amqp, mqtt, openwire, stomp } },
      (host, own) => this.#startSystem(host, { ...own, namesrvAddr: this.namesrv }, 'broker'),
    )
  }

  /** Address of the NameServer for clients, as `host:port`. */
  get namesrv(): string {
    return `127.0.0.1:${this.#namesrvSystem?.namesrvEndpoint?.port ?? 0}`
  }

  /** Address of the broker, as `host:port`. With `replicas`, that of the present leader. */
  get address(): string {
    return `127.0.0.1:${this.#group.port}`
  }

  /**
   * Endpoints for RocketMQ's 5.x clients, as `host:port`. With `replicas`, those of all members, joined by `;`.
   * Empty without the option `grpc`.
   */
  get grpcEndpoints(): string {
    return this.#group
      .portsOf('grpc')
      .map((port) => `127.0.0.1:${port}`)
      .join(';')
  }

  /**
   * Addresses for Kafka clients, each as `host:port`. With `replicas`, those of all members. Empty without the option
   * `kafka`.
   */
  get kafkaBrokers(): string[] {
    return this.#group.portsOf('kafka').map((port) => `127.0.0.1:${port}`)
  }

  /** URL for AMQP clients. With `replicas`, that of the present leader. Empty without the option `amqp`. */
  get amqpUrl(): string {
    return this.#leaderUrlOf(this.amqpUrls)
  }

  /** The AMQP URLs of all Raft members, for clients that reconnect to another member. */
  get amqpUrls(): string[] {
    return this.#group.portsOf('amqp').map((port) => `amqp://guest:guest@127.0.0.1:${port}`)
  }

  /** URL for MQTT clients. With `replicas`, that of the present leader. Empty without the option `mqtt`. */
  get mqttUrl(): string {
    return this.#leaderUrlOf(this.mqttUrls)
  }

  /** The MQTT URLs of all Raft members, for clients that reconnect to another member. */
  get mqttUrls(): string[] {
    return this.#group.portsOf('mqtt').map((port) => `mqtt://127.0.0.1:${port}`)
  }

  /** URL for ActiveMQ's clients. With `replicas`, that of the present leader. Empty without the option `openwire`. */
  get openwireUrl(): string {
    return this.#leaderUrlOf(this.openwireUrls)
  }

  /** The OpenWire URLs of all Raft members, to build ActiveMQ's `failover:` URL. */
  get openwireUrls(): string[] {
    return this.#group.portsOf('openwire').map((port) => `tcp://127.0.0.1:${port}`)
  }

  /**
   * WebSocket URL for STOMP clients, whose port also accepts plain TCP. With `replicas`, that of the present leader.
   * Empty without the option `stomp`.
   */
  get stompUrl(): string {
    return this.#leaderUrlOf(this.stompUrls)
  }

  /** The STOMP URLs of all Raft members, for clients that reconnect to another member. */
  get stompUrls(): string[] {
    return this.#group.portsOf('stomp').map((port) => `ws://127.0.0.1:${port}`)
  }

  /**
   * Name of the member that accepts messages: `n0`, `n1` and so on. Undefined while there is none, and
   * without `replicas`.
   */
  get leader(): string | undefined {
    return this.#group.leader
  }

  /** Current time of the broker, in milliseconds since 1970. */
  get nowMs(): number {
    return this.#environment.host.clock.nowMs()
  }

  /** Connects a client that uses the clock of the broker. It is closed together with the broker. */
  async connect(options: Partial<ConnectOptions> = {}): Promise<Client> {
    if (!isRecord(options)) throw invalidValueError('options', { expected: 'an object' }, options)
    const defaults = { namesrv: this.namesrv, host: this.#environment.host }
    // The client is loaded lazily, because tests with other protocols' clients do not need it.
    const { connect } = await import('../client/connect.ts')
    const client = await connect({ ...defaults, ...definedOptions(options) })
    this.#clients.add(client)
    return client
  }

  /**
   * Creates or updates a topic. Resolves when the NameServer has its route.
   * @param queueCount queues of the topic. Default: 4.
   */
  async createTopic(topic: string, queueCount = TOPIC_QUEUES): Promise<void> {
    check('topic', topic, text)
    const name = storedTopicNameOf(topic)
    checkTopicName(name)
    check('queueCount', queueCount, finiteCount(1))
    const queueNums = { readQueueNums: queueCount, writeQueueNums: queueCount }
    await this.#group.untilLeader()
    // RocketMQ 5.x clients check the topic's message type, so the topic allows all types.
    const attributes = new Map(this.grpcEndpoints === '' ? [] : [['message.type', 'MIXED']])
    this.#group.broker.topics.put(topicConfig(name, { ...queueNums, attributes }))
    await this.#environment.settled()
  }

  /** Returns all stored messages of a topic, in the order in which they were stored. */
  messages(topic: string): ReceivedMessage[] {
    check('topic', topic, text)
    return storedMessages(this.#group.broker, topic)
  }

  /**
   * Waits until enough messages of a topic are stored.
   * @returns the messages that match `where`
   * @throws Error when there are too few after `within`
   */
  async waitFor(topic: string, options: MessageWait = {}): Promise<ReceivedMessage[]> {
    checkOptions(options, waitRules)
    const { count: expected = 1, where = () => true, within = 5000 } = options
    const deadlineMs = this.#environment.realMs + durationMs(within, 'within')
    for (;;) {
      if (this.leader === undefined) await this.#group.untilLeader()
      const found = this.messages(topic).filter(where)
      if (found.length >= expected) return found
      if (this.#environment.realMs > deadlineMs) {
        const total = this.messages(topic).length
        throw new Error(
          `topic ${topic} has ${found.length} of ${expected} expected messages (${total} in total)`,
        )
      }
      await this.#environment.pause(POLL_INTERVAL_MS)
    }
  }

  /**
   * Returns how many messages of a topic a group has not committed. Consumers commit every 5 s,
   * with each pull, and when they are closed.
   */
  lag(group: string, topic: string): number {
    check('group', group, text)
    check('topic', topic, text)
    return lagOf(this.#group.broker, storedGroupNameOf(group), storedTopicNameOf(topic))
  }

  /**
   * Moves the time forward and runs everything that becomes due: delayed messages, expiry, retries and
   * timeouts of the broker and of clients from `connect`. Clients in other processes keep their own
   * time.
   * @throws Error if the clock is real
   */
  async advance(duration: Duration): Promise<void> {
    await this.#environment.advance(durationMs(duration))
  }

  /**
   * Starts the broker again after `stop`, with the same port and the same data. With `replicas`, starts
   * all members that are stopped, and waits for a leader.
   */
  async start(): Promise<void> {
    this.#namesrvSystem ??= await this.#startSystem(this.#environment.host, { namesrvPort: '0' }, 'namesrv')
    await this.#group.start()
  }

  /** Shuts the broker down cleanly, with `replicas` all members. The NameServer keeps running. */
  async stop(): Promise<void> {
    await this.#group.stop()
  }

  /**
   * Shuts one member of `replicas` down cleanly. If a majority is left, waits until it has a leader.
   * `start` brings the member back.
   * @param member `n0`, `n1` and so on. Default: the leader.
   * @throws Error without `replicas`
   */
  async stopMember(member?: string): Promise<void> {
    const { names } = this.#group
    if (names.length === 0)
      throw new Error('a single broker has no members: create the test broker with replicas: 3')
    await this.#group.untilLeader()
    const name = member ?? this.leader
    if (name === undefined) throw new Error('the test broker has no leader: name the member to stop')
    if (!names.includes(name))
      throw invalidValueError('member', { expected: `one of ${names.join(', ')}` }, member)
    await this.#group.stop(name)
  }

  /** Closes the clients from `connect`, then the broker. Further calls have no effect. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #leaderUrlOf(urls: readonly string[]): string {
    return urls[Math.max(this.#group.names.indexOf(this.leader ?? ''), 0)] ?? ''
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#clients].map((client) => client.close()))
    await this.stop()
    await this.#namesrvSystem?.close()
    this.#environment.stop()
  }

  async #startSystem(
    host: Host,
    settings: Record<string, string>,
    part: 'namesrv' | 'broker',
  ): Promise<System> {
    const flags = { ...smallFiles, ...this.#settings, ...settings }
    const line = { flags, file: undefined, isInsecureOpen: false, environment: {} }
    const config = await loadConfig(host, line)
    const isBroker = part === 'broker'
    const parts = { hasNamesrv: !isBroker, hasBroker: isBroker }
    const system = new System({ host, config, processId: PROCESS_ID, ...parts })
    await system.start()
    return system
  }
}
