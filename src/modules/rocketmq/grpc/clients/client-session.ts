import { topicAccess } from '../../../../auth/accesses.ts'
import type { Timer } from '../../../../base/host.ts'
import { unpooledCopy } from '../../../../base/own-memory.ts'
import type { Steps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { ClientChannel } from '../../../../broker/topics/clients/client-channel.ts'
import { clientOf } from '../../../../broker/topics/clients/foreign-client.ts'
import { retryTopicOf } from '../../../../protocol/model/names.ts'
import type { SubscriptionData } from '../../../../protocol/model/subscription-data.ts'
import type { Http2Connection } from '../../../../transport/http2/http2-connection.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { decode, encode } from '../codec/codec.ts'
import { Code, Language, Settings } from '../codec/generated/definition.ts'
import type { GrpcCaller } from '../grpc-caller.ts'
import type { GrpcSettings } from '../grpc-parts.ts'
import { groupOf, topicOf } from '../names.ts'
import { subscriptionOf } from '../receive/filters.ts'
import { OK, Refusal } from '../status.ts'
import { ClientCommands } from './client-commands.ts'
import { completedSettings, mayMissSettings } from './client-settings.ts'
import { checkLiteMode, isLiteType, isPushType } from './client-types.ts'
import type { TelemetryStream } from './telemetry-stream.ts'

/** Maps the language names in gRPC settings and headers to the names in RocketMQ's tools. */
const LANGUAGES: Readonly<Record<string, string>> = { GOLANG: 'GO', DOT_NET: 'DOTNET', HTTP: 'NODE_JS' }

/** Topics per client. Equals the broker's limit of groups per connection. */
const TOPICS_MAX = 10_000

/** Approximate memory per topic of a client, in the session and in the broker's group tables. */
const TOPIC_BYTES = 512

/** Pauses between resends of the settings, for clients that may have missed them. */
const RESEND_PAUSES_MS = [50, 250, 1000, 5000, 25_000]

/** Dependencies shared by all client sessions. */
export interface SessionParts {
  readonly broker: Broker
  readonly settings: GrpcSettings
  readonly onGroupChanged: (group: string) => void
}

interface Consumer {
  readonly group: string
  readonly isPush: boolean
  /** Undefined until the client has sent its settings. */
  readonly subscriptions: readonly SubscriptionData[] | undefined
}

/** The broker's state for one gRPC client. Consumer and producer groups treat it as one connection. */
export class ClientSession {
  readonly id: number
  readonly caller: GrpcCaller
  /** The connection of the client's newest stream, or else of its first heartbeat. The session ends with it. */
  connection: Http2Connection
  /** The client's Telemetry streams, oldest first. There are several if it knows this broker by several names. */
  readonly streams = new Set<TelemetryStream>()
  readonly commands: ClientCommands
  /** The memory of this session that is currently charged to its connection. */
  countedBytes = 0
  /** Monotonic time of the client's last Heartbeat call. */
  heartbeatMs = Number.NEGATIVE_INFINITY
  readonly #parts: SessionParts
  readonly #channel: ClientChannel
  #language: string
  #consumer: Consumer | undefined
  /** Topics that the client produces for. Each has a producer group with the topic's name. */
  readonly #topics = new Set<string>()
  /** The encoded settings that were last sent to the client. */
  #sentSettings: Buffer | undefined
  #resendTimer: Timer | undefined

  /** @param given.onExpired called when its heartbeats have stopped */
  constructor(
    parts: SessionParts,
    given: { id: number; caller: GrpcCaller; connection: Http2Connection; onExpired: () => void },
  ) {
    this.#parts = parts
    this.id = given.id
    this.caller = given.caller
    this.connection = given.connection
    this.#language = given.caller.language
    const commands = new ClientCommands(parts.broker, () => this.#stream)
    this.commands = commands
    this.#channel = {
      protocol: 'grpc',
      popper: commands,
      groupChanged: parts.onGroupChanged,
      checkTransaction: (message) => commands.checkTransaction(message),
      mayProduce: (topic) => this.#stream?.caller.mayDo(topicAccess(topic, ['Pub']), true) === true,
      close: given.onExpired,
    }
  }

  /** Approximate memory of the client's settings and topics. */
  get bytes(): number {
    const topicCount = this.#topics.size + (this.#consumer?.subscriptions?.length ?? 0)
    return 4 * (this.#sentSettings?.length ?? 0) + TOPIC_BYTES * topicCount
  }

  /**
   * Applies the client's settings. Call `registering` and `sendSettings` next.
   * @throws Refusal; MqError subscriptionParseFailed
   */
  applySettings({ clientType, publishing, subscription, userAgent }: Settings): void {
    const { clients, host } = this.#parts.broker
    if (subscription) checkLiteMode(this.#parts.broker, clientType, subscription)
    const version = BigInt(host.clock.nowMs())
    const consumer = subscription && {
      group: groupOf(subscription.group),
      isPush: isPushType(clientType),
      // Omit a lite consumer's subscriptions, or reports would count the whole parent topic as its lag.
      subscriptions: (isLiteType(clientType) ? [] : subscription.subscriptions).map(({ expression, topic }) =>
        subscriptionOf(topicOf(topic), expression, version),
      ),
    }
    for (const topic of (publishing?.topics ?? []).map(topicOf)) this.addProducerTopic(topic)
    if (this.#consumer && this.#consumer.group !== consumer?.group)
      clients.unregisterConsumer(this.#consumer.group, this.id)
    this.#consumer = consumer
    const [name] =
      Object.entries(Language).find(([, number]) => number > 0 && number === userAgent?.language) ?? []
    this.#language = name ?? this.#language
  }

  /** Records the consumer group from a heartbeat, which may arrive long before the settings. */
  setConsumerGroup(group: string, isPush: boolean): void {
    this.#consumer ??= { group, isPush, subscriptions: undefined }
  }

  /**
   * Adds a topic that the client produces to. @returns whether the topic is new
   * @throws Refusal
   */
  addProducerTopic(topic: string): boolean {
    if (this.#topics.has(topic)) return false
    if (this.#topics.size >= TOPICS_MAX)
      throw new Refusal(Code.BAD_REQUEST, `a producer may have at most ${TOPICS_MAX} topics: use several`)
    this.#topics.add(topic)
    return true
  }

  /** Adds the client to its consumer and producer groups, or renews its membership. */
  *registering(): Steps {
    const { role } = this.#parts.broker
    const { members } = this.#parts.broker.feature(rocketmqModel)
    // Heartbeats create groups, which only a master may do.
    if (role.isSlave) return
    const { address, clientId, user, version: versionText } = this.caller
    const language = LANGUAGES[this.#language] ?? this.#language
    const client = clientOf({
      peer: { id: this.id, address },
      clientId,
      language,
      user,
      versionText,
      channel: this.#channel,
    })
    const consumer = this.#consumer
    yield* members.takingHeartbeat(client, {
      clientID: clientId,
      // Join no producer groups without a Telemetry stream, or undeliverable transaction checks would use up attempts.
      producerGroups: this.#stream ? [...this.#topics] : [],
      heartbeatFingerprint: 0,
      withoutSub: consumer?.subscriptions === undefined,
      consumers: consumer ? [consumerDataOf(consumer)] : [],
    })
  }

  /** Responds to the settings of the client. */
  sendSettings(stream: TelemetryStream, given: Settings): void {
    const settings = completedSettings(given, this.#parts.broker, this.#parts.settings)
    if (!this.#sentSettings && mayMissSettings(given)) this.#repeatSettings(0)
    this.#sentSettings = unpooledCopy(encode(Settings, settings))
    stream.send({ status: OK, settings })
  }

  /** Sends the settings again if the group or the broker has changed. */
  sendChangedSettings(): void {
    const stream = this.#stream
    if (!stream || !this.#sentSettings) return
    const given = decode(Settings, this.#sentSettings)
    const now = encode(Settings, completedSettings(given, this.#parts.broker, this.#parts.settings))
    if (!now.equals(this.#sentSettings)) this.sendSettings(stream, given)
  }

  close(): void {
    this.#resendTimer?.cancel()
    this.commands.close()
  }

  #repeatSettings(count: number): void {
    const pauseMs = RESEND_PAUSES_MS[count]
    if (pauseMs === undefined) return
    this.#resendTimer = this.#parts.broker.host.clock.after(pauseMs, () => {
      if (!this.#stream || !this.#sentSettings) return
      this.#stream.send({ status: OK, settings: decode(Settings, this.#sentSettings) })
      this.#repeatSettings(count + 1)
    })
  }

  get #stream(): TelemetryStream | undefined {
    return [...this.streams].at(-1)
  }
}

function consumerDataOf({ group, isPush, subscriptions = [] }: Consumer) {
  return {
    groupName: group,
    consumeType: isPush ? 'CONSUME_PASSIVELY' : 'CONSUME_ACTIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    unitMode: false,
    // Add the retry topic: a heartbeat replaces the group's topics, and its remoting members pull that topic.
    subscriptionDataSet: [...subscriptions, subscriptionOf(retryTopicOf(group), undefined, 0n)],
  } as const
}
