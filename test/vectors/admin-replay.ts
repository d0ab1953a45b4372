import { MqError } from '#ternmq/base/errors.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import { runToEnd } from '#ternmq/base/steps.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { silentChannel } from '#ternmq/broker/test-kit/broker-fixture.ts'
import { brokerInfoHandlers } from '#ternmq/modules/rocketmq/remoting/admin/broker-info.ts'
import { brokerConfigHandlers } from '#ternmq/modules/rocketmq/remoting/admin/config-requests.ts'
import { groupHandlers } from '#ternmq/modules/rocketmq/remoting/admin/groups.ts'
import { messageHandlers } from '#ternmq/modules/rocketmq/remoting/admin/messages.ts'
import { consumeProgressHandlers } from '#ternmq/modules/rocketmq/remoting/admin/progress-requests.ts'
import { topicHandlers } from '#ternmq/modules/rocketmq/remoting/admin/topics.ts'
import {
  type ClientCalls,
  connectionHandlers,
} from '#ternmq/modules/rocketmq/remoting/clients/connections.ts'
import { retryHandlers } from '#ternmq/modules/rocketmq/remoting/consume/retry.ts'
import { recallHandlers } from '#ternmq/modules/rocketmq/remoting/send/recall.ts'
import { anySenders } from '#ternmq/modules/rocketmq/remoting/test-kit/test-request.ts'
import { ModuleFixture } from '#ternmq/modules/test-kit/module-fixture.ts'
import type { ConsumerConnection } from '#ternmq/protocol/body/consumer-connection.ts'
import { languageNumber } from '#ternmq/protocol/frame/language.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { type HandlersByCode, Request, type Response } from '#ternmq/protocol/frame/request.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { decodeMessages, type MessageExt } from '#ternmq/protocol/message/message-codec.ts'
import { offsetMessageIdText } from '#ternmq/protocol/message/message-id.ts'
import { DATA_VERSION_ZERO } from '#ternmq/protocol/model/data-version.ts'
import { groupOfTopic, isRetryTopic } from '#ternmq/protocol/model/names.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { responseCodeOf } from '#ternmq/remoting/response-code-of.ts'
import { testHost } from '#ternmq/store/test-kit/test-store.ts'
import { ConnectionBudget } from '#ternmq/transport/connection-budget.ts'
import { type FrameVector, frameVectors } from './vectors.ts'

/** Start time of the capture. Queries by time contain times of that day. */
const CAPTURE_MS = 1_795_223_413_000

const ADDRESS = { host: '127.0.0.2', port: 30_911 }

/** A queue of the captured broker. */
interface Queue {
  readonly topic: string
  readonly queueId: number
}

type Command = Parameters<ClientCalls['sendOneway']>[1]

/**
 * A broker that replaces the captured one. Handles requests with the admin handlers of the RocketMQ
 * gateway.
 */
export class AdminReplay {
  readonly test: ModuleFixture
  /** Requests sent to clients. */
  readonly clientRequests: Command[] = []
  readonly #family: HandlersByCode
  /** Offset in the log of the message stored last. */
  #offset = 0

  constructor(settings: { useServerSideResetOffset?: boolean } = {}) {
    this.test = ModuleFixture.open({
      host: testHost(undefined, new VirtualClock(CAPTURE_MS)),
      settings: {
        brokerClusterName: 'GoldenCluster',
        advertised: ADDRESS,
        storeHost: ADDRESS,
        traceTopicEnable: true,
        ...settings,
      },
      store: { commitLogFileBytes: 1024 * 1024 },
    })
    this.#family = this.#families()
  }

  /** Request codes of the admin handlers. */
  static get codes(): ReadonlySet<number> {
    const replay = new AdminReplay()
    return new Set(Object.keys(replay.#family).map(Number))
  }

  /**
   * Returns the request that a client gets when a tool sends the request that caused this captured
   * one.
   */
  static async clientRequest(captured: RemotingCommand): Promise<Command> {
    const replay = new AdminReplay({ useServerSideResetOffset: false })
    try {
      const { code, extFields } = captured
      const group = extFields.group ?? extFields.consumerGroup ?? ''
      replay.topic(extFields.topic ?? 'T_GOLD')
      replay.connectOne({ clientId: 'client', ...extFields, consumerGroup: group })
      if (code === RequestCode.CONSUME_MESSAGE_DIRECTLY) replay.store(decodeMessages(captured.body))
      const isReset = code === RequestCode.RESET_CONSUMER_CLIENT_OFFSET
      await replay.request({ ...captured, code: isReset ? RequestCode.INVOKE_BROKER_TO_RESET_OFFSET : code })
      const [request] = replay.clientRequests
      if (!request) throw new Error(`code ${code} caused no request to a client`)
      return request
    } finally {
      await replay.close()
    }
  }

  get broker(): Broker {
    return this.test.broker
  }

  /** Handles a request. Message ids in it are replaced by that of the last stored message. */
  async request(command: RemotingCommand): Promise<Response> {
    await this.test.clock.settle()
    const handler = this.#family[command.code]
    if (!handler) throw new Error(`no handler for code ${command.code}`)
    const { msgId, offset } = command.extFields
    const isByOffset =
      command.code === RequestCode.VIEW_MESSAGE_BY_ID || command.code === RequestCode.CONSUMER_SEND_MSG_BACK
    const own = {
      ...(msgId !== undefined && {
        msgId: offsetMessageIdText({ host: { ip: ADDRESS.host, port: ADDRESS.port }, offset: this.#offset }),
      }),
      ...(offset !== undefined && isByOffset && { offset: String(this.#offset) }),
    }
    const request = new Request(
      { ...command, extFields: { ...command.extFields, ...own } },
      { id: 1, address: '127.0.0.1:40000' },
    )
    const response = responseOf(() => handler(request))
    await this.test.clock.settle()
    return response
  }

  topic(name: string, queueNums = 4): void {
    const { topics } = this.broker
    if (topics.get(name) || topics.isSystem(name)) return
    topics.put(topicConfig(name, { readQueueNums: queueNums, writeQueueNums: queueNums }))
  }

  /** Adds messages to a queue until it has this many. */
  fill({ topic, queueId }: Queue, count: number, properties: Readonly<Record<string, string>> = {}): void {
    this.topic(topic, queueId + 1)
    // messages in a retry topic are only accepted for existing groups
    if (isRetryTopic(topic)) this.broker.groups.getOrCreate(groupOfTopic(topic) ?? '')
    const { config } = this.broker.topics.require(topic)
    const queueNums = Math.max(config.readQueueNums, queueId + 1)
    if (queueNums > config.readQueueNums) {
      this.broker.topics.put({ ...config, readQueueNums: queueNums, writeQueueNums: queueNums })
    }
    const { nextOffset } = this.broker.store.queues.queue(this.broker.store.topic(topic), queueId)
    for (let i = nextOffset; i < count; i++) this.#offset = this.test.put({ topic, queueId, properties })
  }

  commit(group: string, { topic, queueId }: Queue, offset: number): void {
    this.broker.offsets.of(group, topic).commit(queueId, offset)
  }

  /** Stores copies of captured messages, without the properties that the broker adds. */
  store(messages: readonly MessageExt[]): void {
    for (const { body, flag, properties, queueId, sysFlag, topic } of messages) {
      this.topic(topic)
      const own = new Set(['MSG_REGION', 'TRACE_ON', 'CLUSTER'])
      const given = Object.fromEntries([...properties].filter(([name]) => !own.has(name)))
      this.#offset = this.test.put({
        topic,
        queueId: Math.min(queueId, 3),
        body,
        flag,
        sysFlag,
        properties: given,
      })
    }
  }

  /** Connects the clients of a captured connection list to a group. */
  connect(
    group: string,
    { connections, consumeFromWhere, consumeType, messageModel, subscriptionTable }: ConsumerConnection,
  ): void {
    for (const [index, { clientAddr, clientId, language, version }] of connections.entries()) {
      const client = {
        clientId,
        connectionId: index + 1,
        channel: silentChannel,
        address: clientAddr,
        language: languageNumber(language),
        version,
      }
      const consumer = {
        groupName: group,
        consumeType,
        messageModel,
        consumeFromWhere,
        unitMode: false,
        subscriptionDataSet: [...subscriptionTable.values()],
      }
      const heartbeat = {
        clientID: clientId,
        producerGroups: [],
        consumers: [consumer],
        heartbeatFingerprint: 0,
        withoutSub: false,
      }
      this.broker.groups.getOrCreate(group)
      runToEnd(this.broker.clients.takingHeartbeat(client, heartbeat, CAPTURE_MS, () => true))
    }
  }

  /** Connects the client named in a request, and stores a message for it. */
  connectOne({
    clientId = '',
    consumerGroup = '',
    topic = 'T_GOLD',
  }: Readonly<Record<string, string>>): void {
    const subscription = {
      topic,
      subString: '*',
      tagsSet: [],
      codeSet: [],
      subVersion: 1n,
      expressionType: 'TAG',
      classFilterMode: false,
    }
    this.connect(consumerGroup, {
      connections: [{ clientId, clientAddr: '127.0.0.1:40001', language: 'JAVA', version: 479 }],
      subscriptionTable: new Map([[topic, subscription]]),
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
    })
    this.fill({ topic, queueId: 0 }, 1)
  }

  async close(): Promise<void> {
    await this.test.close()
  }

  #families(): HandlersByCode {
    const { broker } = this
    const calls = this.#calls()
    return {
      ...topicHandlers(broker, anySenders(broker)),
      ...groupHandlers(broker, anySenders(broker)),
      ...connectionHandlers(broker, calls, new ConnectionBudget(broker.host.clock)),
      ...consumeProgressHandlers(broker, calls, anySenders(broker)),
      ...brokerInfoHandlers(broker, { conflict: undefined, waitsFor: undefined }),
      ...messageHandlers(broker, anySenders(broker)),
      ...retryHandlers(broker),
      ...recallHandlers(broker),
      ...brokerConfigHandlers({
        version: DATA_VERSION_ZERO,
        properties: () => ({ brokerName: broker.settings.brokerName }),
        change: () => [],
        checkQuotas: () => undefined,
        mayChange: () => true,
      }),
    }
  }

  /**
   * Records requests to clients. Returns the captured response of the client if the broker passes
   * it on.
   */
  #calls(): ClientCalls {
    return {
      sendOneway: (_, command) => this.clientRequests.push(command),
      invoke: async (_, command) => {
        this.clientRequests.push(command)
        const header = {
          code: 0,
          language: 0,
          version: 479,
          opaque: 1,
          flag: 1,
          remark: undefined,
          extFields: {},
        }
        return { ...header, body: clientResponse(command.code) }
      },
    }
  }
}

/** Body of the client's response in the capture. */
function clientResponse(code: number): Buffer {
  const isResponse = ({ direction, part, requestCode }: FrameVector): boolean =>
    requestCode === code && part === 'response' && direction === 'client->broker'
  return frameVectors().find(isResponse)?.body ?? Buffer.from('{}')
}

/** Returns the response. Errors become a response as in the dispatcher. */
async function responseOf(handle: () => Response | Promise<Response>): Promise<Response> {
  try {
    return await handle()
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    return {
      code: responseCodeOf(error.kind),
      remark: error.message,
      ...(error.fields && { extFields: error.fields }),
    }
  }
}
