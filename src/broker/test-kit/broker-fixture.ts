import { HeapBudget } from '../../base/heap-budget.ts'
import type { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Clock, Host } from '../../base/host.ts'
import { pushAll } from '../../base/lists.ts'
import { runToEnd } from '../../base/steps.ts'
import { Turn } from '../../base/turn.ts'
import type { HeartbeatData } from '../../protocol/body/heartbeat-data.ts'
import { Language } from '../../protocol/frame/language.ts'
import { decodeMessages, hostBytes, type MessageExt } from '../../protocol/message/message-codec.ts'
import { tagSubscription } from '../../protocol/model/subscription-data.ts'
import { parseTagExpression, SUBSCRIBE_ALL } from '../../protocol/model/tag-expression.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import type { AppendWaiter } from '../../store/append/pending-appends.ts'
import { MessageStore } from '../../store/message-store.ts'
import type { StoreSettings } from '../../store/store-settings.ts'
import { TEST_START_MS, testHost, testSettings } from '../../store/test-kit/test-store.ts'
import { Broker, type FeatureFactory } from '../broker.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { PopSettings } from '../pop-settings.ts'
import type { Role } from '../role.ts'
import type { Topic } from '../tables/metadata/topic-table.ts'
import type { ColdSettings } from '../tables/quotas/cold-reads.ts'
import type { ClientChannel } from '../topics/clients/client-channel.ts'
import type { Client } from '../topics/clients/consumer-group.ts'
import { IncomingMessage } from '../topics/message/incoming-message.ts'

// so that tests of gateways do not import the store
export { type StoreSettings, TEST_START_MS, testHost, testSettings }

const ADDRESS = { host: '127.0.0.1', port: 10_911 }

/** Pop settings with RocketMQ's defaults. */
export const TEST_POP_SETTINGS: PopSettings = {
  popFromRetryProbability: 20,
  popFromRetryProbabilityForPriority: 0,
  priorityOrderAsc: true,
  enableRetryTopicV2: false,
  retrieveMessageFromPopRetryTopicV1: true,
  popResponseReturnActualRetryTopic: false,
  initPopOffsetByCheckMsgInMem: true,
  enablePopMessageThreshold: false,
  popInflightMessageThreshold: 10_000,
  popPollingSize: 1024,
  maxPopPollingSize: 100_000,
  serverLoadBalancerEnable: true,
  defaultMessageRequestMode: 'PULL',
  defaultPopShareQueueNum: -1,
}

/** Settings for cold reads with RocketMQ's defaults. */
export const TEST_COLD_SETTINGS: ColdSettings = {
  coldDataFlowControlEnable: false,
  cgColdReadThreshold: 3 * 1024 * 1024,
  globalColdReadThreshold: 100 * 1024 * 1024,
  coldReadThresholds: '',
  accessMessageInMemoryHotRatio: 26,
}

/** Broker settings with RocketMQ's defaults. */
function testBrokerSettings(overrides: Partial<BrokerSettings> = {}): BrokerSettings {
  return {
    brokerClusterName: 'TestCluster',
    brokerName: 'broker-a',
    advertised: ADDRESS,
    storeHost: ADDRESS,
    brokerPermission: 6,
    autoCreateTopicEnable: true,
    autoCreateSubscriptionGroup: true,
    defaultTopicQueueNums: 8,
    autoCreatedTopicsMax: 100,
    autoCreatedGroupsMax: 100,
    clusterTopicEnable: true,
    brokerTopicEnable: true,
    traceTopicEnable: false,
    msgTraceTopicName: 'RMQ_SYS_TRACE_TOPIC',
    maxMessageSize: 4 * 1024 * 1024,
    longPollingEnable: true,
    shortPollingTimeMills: 1000,
    checkLateConsumers: true,
    litePullMessageEnable: true,
    enablePropertyFilter: true,
    filterSupportRetry: false,
    timerMaxDelaySec: 3 * 24 * 3600,
    timerRollWindowSec: 2 * 24 * 3600,
    recallMessageEnable: true,
    enableLmq: false,
    maxLiteSubscriptionCount: 100_000,
    rejectTransactionMessage: false,
    transactionTimeOut: 6000,
    transactionCheckInterval: 30_000,
    transactionCheckMax: 15,
    storeReplyMessageEnable: true,
    dedupWindowMs: 0,
    dedupKeysMax: 1000,
    pop: TEST_POP_SETTINGS,
    cold: TEST_COLD_SETTINGS,
    regionId: 'DefaultRegion',
    traceOn: true,
    ...overrides,
  }
}

/** Channel of a client that ignores all requests of the broker. */
export const silentChannel: ClientChannel = {
  protocol: 'remoting',
  groupChanged: () => undefined,
  checkTransaction: () => undefined,
  close: () => undefined,
}

/** A message to send in a test. */
interface TestSend {
  readonly topic: string
  readonly queueId?: number
  readonly body?: string | Buffer
  readonly flag?: number
  readonly reconsumeTimes?: number
  /** Milliseconds by which the client's clock is ahead of the broker's. */
  readonly clientAheadMs?: number
  readonly reconsumeTimesMax?: number
  readonly sysFlag?: number
  readonly properties?: Readonly<Record<string, string>>
}

export interface FixtureOptions {
  settings?: Partial<BrokerSettings & Role>
  store?: Partial<StoreSettings>
  host?: Host & { clock: VirtualClock }
  /** The broker's view of the host's clock, if the test pauses this process alone. */
  processClock?: Clock
  heapBudget?: HeapBudget | undefined
  features?: readonly FeatureFactory[]
}

/** The core of a broker for tests, with an in-memory disk and virtual time. */
export class BrokerFixture {
  readonly broker: Broker
  readonly host: Host & { clock: VirtualClock }
  /** Shared by the gateways and the broker. */
  readonly turn: Turn
  /** Returns the channel of each client that `consume` and `produce` connect from now on. */
  channelOf: (connectionId: number) => ClientChannel = () => silentChannel

  protected constructor({
    features = [],
    heapBudget,
    host: given = testHost(),
    processClock,
    settings,
    store,
  }: FixtureOptions) {
    this.host = given
    const host = processClock ? { ...given, clock: processClock } : given
    const turn = new Turn(host.clock)
    this.turn = turn
    const { brokerId = 0, isSlave = false, ...others } = settings ?? {}
    this.broker = new Broker({
      settings: testBrokerSettings(others),
      role: { isSlave, brokerId },
      host,
      turn,
      memory: heapBudget ?? new HeapBudget(),
      store: new MessageStore(host, turn, testSettings(store)),
      features,
      processId: 1,
    })
  }

  static open(options: FixtureOptions = {}): BrokerFixture {
    const test = BrokerFixture.make(options)
    test.broker.open()
    return test
  }

  /** Like `open`, but the test opens the broker itself. */
  static make(options: FixtureOptions = {}): BrokerFixture {
    return new BrokerFixture(options)
  }

  get clock(): VirtualClock {
    return this.host.clock
  }

  topic(name: string, queueNums = 4): Topic {
    this.broker.topics.put(topicConfig(name, { readQueueNums: queueNums, writeQueueNums: queueNums }))
    return this.broker.topics.require(name)
  }

  /**
   * Sends within the current turn. The topic must exist.
   * @returns the offset of the message in the commit log
   */
  put(message: TestSend, waiter?: AppendWaiter): number {
    const { sender, topics } = this.broker
    const incoming = new IncomingMessage()
    incoming.topic = topics.require(message.topic)
    incoming.queueId = sender.queueIdOf(incoming.topic, message.queueId ?? 0)
    incoming.flag = message.flag ?? 0
    incoming.sysFlag = message.sysFlag ?? 0
    incoming.reconsumeTimes = message.reconsumeTimes ?? 0
    incoming.reconsumeTimesMax = message.reconsumeTimesMax
    incoming.bornTimestampMs = this.clock.nowMs() + (message.clientAheadMs ?? 0)
    incoming.bornHost = hostBytes({ ip: '127.0.0.1', port: 40_000 })
    incoming.body = Buffer.from(message.body ?? 'body')
    incoming.bodyEnd = incoming.body.length
    sender.properties.begin()
    for (const [name, value] of Object.entries(message.properties ?? {}))
      sender.properties.addPair(name, value)
    sender.prepare(incoming)
    return sender.send(incoming, waiter, 0)
  }

  /** Sends a message and waits until it can be read. */
  async send(message: TestSend): Promise<number> {
    const physicalOffset = this.put(message)
    await this.clock.settle()
    return physicalOffset
  }

  /** From now on, no slave copies a message in time. */
  loseSlaves(): void {
    const { store } = this.broker
    store.copyRule = {
      waits: true,
      stored: (position) => store.confirmUncopied(position),
      copiedEnd: () => 0,
    }
  }

  /** Returns all messages of a queue as consumers receive them. */
  async messages(topic: string, queueId = 0): Promise<MessageExt[]> {
    const { store } = this.broker
    const { reader } = store
    const queue = store.queues.existing(topic, queueId)
    const found: MessageExt[] = []
    for (
      let offset = queue?.localStart ?? 0;
      queue && offset < queue.maxOffset;
      offset = reader.nextBeginOffset
    ) {
      const request = { queueOffset: offset, countMax: 1000, bytesMax: 1e9, filter: undefined }
      while (reader.read(queue, request) === 'loading') await reader.load()
      const bytes = Buffer.alloc(reader.slices.bytes)
      reader.slices.copyTo(bytes, 0)
      pushAll(found, decodeMessages(bytes))
    }
    return found
  }

  /** Returns the bodies of all messages of a queue. */
  async bodies(topic: string, queueId = 0): Promise<string[]> {
    return (await this.messages(topic, queueId)).map(({ body }) => body.toString())
  }

  /** Registers a client as consumer of these topics for a group. */
  consume(
    group: string,
    topics: readonly string[],
    connectionId = 1,
    language: number = Language.JAVA,
  ): Client {
    const subscriptions = topics.map((topic) => tagSubscription(topic, parseTagExpression(SUBSCRIBE_ALL), 1n))
    return this.#heartbeat(connectionId, language, {
      consumers: [
        {
          groupName: group,
          consumeType: 'CONSUME_PASSIVELY',
          messageModel: 'CLUSTERING',
          unitMode: false,
          consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
          subscriptionDataSet: subscriptions,
        },
      ],
    })
  }

  /** Registers a client as producer of a group. */
  produce(group: string, connectionId = 2): Client {
    return this.#heartbeat(connectionId, Language.JAVA, { producerGroups: [group] })
  }

  async close(): Promise<void> {
    await this.broker.close()
  }

  #heartbeat(connectionId: number, language: number, data: Partial<HeartbeatData>): Client {
    const clientId = `client-${connectionId}`
    const client = {
      clientId,
      connectionId,
      address: `127.0.0.1:${40_000 + connectionId}`,
      language,
      version: 479,
      channel: this.channelOf(connectionId),
    }
    const heartbeat = {
      clientID: clientId,
      heartbeatFingerprint: 0,
      withoutSub: false,
      producerGroups: [],
      consumers: [],
      ...data,
    }
    runToEnd(
      this.broker.clients.takingHeartbeat(client, heartbeat, this.clock.nowMs(), ({ groupName }) => {
        this.broker.groups.getOrCreate(groupName)
        return true
      }),
    )
    return client
  }
}
