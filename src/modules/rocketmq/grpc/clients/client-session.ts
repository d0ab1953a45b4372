import { topicAccess } from '../../../../auth/accesses.ts'
import type { Timer } from '../../../../base/host.ts'
import { keptBytes } from '../../../../base/own-memory.ts'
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

/** The names that RocketMQ's tools have for the languages of the protocol, and of its headers. */
const LANGUAGES: Readonly<Record<string, string>> = { GOLANG: 'GO', DOT_NET: 'DOTNET', HTTP: 'NODE_JS' }

/** Topics per client. Equals the broker's limit of groups per connection. */
const TOPICS_MAX = 10_000

/** Approximate memory of a topic of a client, here and in the broker's groups. */
const TOPIC_BYTES = 512

/** Pauses between the repeats of settings that a client may have missed. */
const REPEATS_MS = [50, 250, 1000, 5000, 25_000]

/** What all sessions share. */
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

/** What the broker knows of one client. To the broker's groups, it is one connection. */
export class ClientSession {
  readonly id: number
  readonly caller: GrpcCaller
  /** Connection of the newest stream, or else of the first heartbeat. The session ends when it closes. */
  connection: Http2Connection
  /** The client's Telemetry streams, oldest first. There are several if it knows this broker by several names. */
  readonly streams = new Set<TelemetryStream>()
  readonly commands: ClientCommands
  /** The part of `bytes` that its connection counts. */
  countedBytes = 0
  /** Monotonic time of its last Heartbeat call. */
  heartbeatMs = Number.NEGATIVE_INFINITY
  readonly #parts: SessionParts
  readonly #channel: ClientChannel
  #language: string
  #consumer: Consumer | undefined
  /** Topics that the client produces for. Each has a producer group with the topic's name. */
  readonly #topics = new Set<string>()
  /** As the client has got them last. */
  #sent: Buffer | undefined
  #repeat: Timer | undefined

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

  /** Approximate memory of its settings. */
  get bytes(): number {
    const topicCount = this.#topics.size + (this.#consumer?.subscriptions?.length ?? 0)
    return 4 * (this.#sent?.length ?? 0) + TOPIC_BYTES * topicCount
  }

  /**
   * Takes the settings of the client. `registering` and `sendSettings` must follow.
   * @throws Refusal; MqError subscriptionParseFailed
   */
  take({ clientType, publishing, subscription, userAgent }: Settings): void {
    const { clients, host } = this.#parts.broker
    if (subscription) checkLiteMode(this.#parts.broker, clientType, subscription)
    const version = BigInt(host.clock.nowMs())
    const consumer = subscription && {
      group: groupOf(subscription.group),
      isPush: isPushType(clientType),
      // reports would count the whole parent as the lag of a lite consumer
      subscriptions: (isLiteType(clientType) ? [] : subscription.subscriptions).map(({ expression, topic }) =>
        subscriptionOf(topicOf(topic), expression, version),
      ),
    }
    for (const topic of (publishing?.topics ?? []).map(topicOf)) this.produces(topic)
    if (this.#consumer && this.#consumer.group !== consumer?.group)
      clients.unregisterConsumer(this.#consumer.group, this.id)
    this.#consumer = consumer
    const [name] =
      Object.entries(Language).find(([, number]) => number > 0 && number === userAgent?.language) ?? []
    this.#language = name ?? this.#language
  }

  /** Called with the group of a heartbeat, which may come long before the settings. */
  consumes(group: string, isPush: boolean): void {
    this.#consumer ??= { group, isPush, subscriptions: undefined }
  }

  /**
   * @returns whether the topic is new
   * @throws Refusal
   */
  produces(topic: string): boolean {
    if (this.#topics.has(topic)) return false
    if (this.#topics.size >= TOPICS_MAX)
      throw new Refusal(Code.BAD_REQUEST, `a producer may have at most ${TOPICS_MAX} topics: use several`)
    this.#topics.add(topic)
    return true
  }

  /** Adds the client to its groups, or keeps it there. */
  *registering(): Steps {
    const { role } = this.#parts.broker
    const { members } = this.#parts.broker.feature(rocketmqModel)
    // heartbeats create groups, which only a master may do
    if (role.isSlave) return
    const { address, clientId, version: versionText } = this.caller
    const language = LANGUAGES[this.#language] ?? this.#language
    const client = clientOf({
      peer: { id: this.id, address },
      clientId,
      language,
      versionText,
      channel: this.#channel,
    })
    const consumer = this.#consumer
    yield* members.takingHeartbeat(client, {
      clientID: clientId,
      // a producer that cannot get checks must not use them up
      producerGroups: this.#stream ? [...this.#topics] : [],
      heartbeatFingerprint: 0,
      withoutSub: consumer?.subscriptions === undefined,
      consumers: consumer ? [consumerDataOf(consumer)] : [],
    })
  }

  /** Responds to the settings of the client. */
  sendSettings(stream: TelemetryStream, given: Settings): void {
    const settings = completedSettings(given, this.#parts.broker, this.#parts.settings)
    if (!this.#sent && mayMissSettings(given)) this.#repeatSettings(0)
    this.#sent = keptBytes(encode(Settings, settings))
    stream.send({ status: OK, settings })
  }

  /** Sends the settings again if the group or the broker has changed. */
  sendChangedSettings(): void {
    const stream = this.#stream
    if (!stream || !this.#sent) return
    const given = decode(Settings, this.#sent)
    const now = encode(Settings, completedSettings(given, this.#parts.broker, this.#parts.settings))
    if (!now.equals(this.#sent)) this.sendSettings(stream, given)
  }

  close(): void {
    this.#repeat?.cancel()
    this.commands.close()
  }

  #repeatSettings(count: number): void {
    const pauseMs = REPEATS_MS[count]
    if (pauseMs === undefined) return
    this.#repeat = this.#parts.broker.host.clock.after(pauseMs, () => {
      if (!this.#stream || !this.#sent) return
      this.#stream.send({ status: OK, settings: decode(Settings, this.#sent) })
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
    // a heartbeat replaces the topics of the group, and remoting members pull its retry topic
    subscriptionDataSet: [...subscriptions, subscriptionOf(retryTopicOf(group), undefined, 0n)],
  } as const
}
