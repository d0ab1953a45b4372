import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import { type Peer, remoteOf } from '../../../../base/peer.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { MessageSender } from '../../../../broker/send/message-sender.ts'
import type { Topic, TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import type { QueueMappings } from '../../../../broker/topics/static/queue-mappings.ts'
import { encodeBatch } from '../../../../protocol/message/message-batch.ts'
import { hostBytes } from '../../../../protocol/message/message-codec.ts'
import { propertiesText } from '../../../../protocol/message/message-properties.ts'
import { checkTopicToSend, isDlqTopic, isRetryTopic, SystemTopic } from '../../../../protocol/model/names.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import type { AppendWaiter } from '../../../../store/append/pending-appends.ts'
import type { BatchSender } from './batch-sender.ts'
import type { BatchWaiter } from './batch-waiters.ts'

/** A message with a complete body and decoded properties, as a gateway passes it. */
export interface WholeMessage {
  readonly body: Buffer
  readonly properties?: ReadonlyMap<string, string> | undefined
}

/** A message that is not part of a batch. */
export interface SingleMessage extends WholeMessage, SendTarget {
  /** Creation time by the client's clock. Default: now. */
  readonly bornTimestampMs?: number | undefined
}

/** Where messages are sent, and the client that sends them. */
export interface SendTarget {
  readonly topic: string
  /** The target queue. Default: the broker chooses. */
  readonly queueId?: number | undefined
  readonly peer: Peer
}

/** How to create a topic that does not exist yet. */
export interface TopicDefaults {
  /** Topic whose configuration is copied. */
  readonly template: string
  readonly queueNums: number
  readonly isUnitMode: boolean
}

interface SendsParts {
  readonly settings: BrokerSettings
  readonly clock: Clock
  readonly topics: TopicTable
  readonly mappings: QueueMappings
  /** Creates retry and dead-letter topics on demand (`MessageRetry`). */
  readonly retry: { topicForSend(name: string): Topic }
  readonly sender: MessageSender
  readonly batches: BatchSender
}

/**
 * Stores messages in a single call, with all checks in the right order. For speed, the remoting gateway calls
 * `MessageSender` and `BatchSender` directly instead.
 */
export class Sends {
  readonly #parts: SendsParts
  readonly #message = new IncomingMessage()
  /** The client address for which `#message.bornHost` was last computed. */
  #lastAddress: string | undefined

  constructor(parts: SendsParts) {
    this.#parts = parts
  }

  /**
   * Stores a message.
   * @param waiter is called with `token` when the message is stored
   * @throws MqError topicNotExist, noPermission, invalidParameter, messageIllegal, badBody,
   *   notWritable, busy
   */
  send(message: SingleMessage, waiter: AppendWaiter | undefined, token = 0): void {
    const incoming = this.#begin(message)
    incoming.bornTimestampMs = message.bornTimestampMs ?? incoming.bornTimestampMs
    incoming.body = message.body
    incoming.bodyEnd = message.body.length
    this.sendFilled(incoming, propertiesOf(message), waiter, token)
  }

  /**
   * Stores a message whose fields the gateway has set. `properties` are in RocketMQ's format.
   * @throws MqError as `send`
   */
  sendFilled(
    message: IncomingMessage,
    properties: Buffer,
    waiter: AppendWaiter | undefined,
    token = 0,
  ): void {
    const { sender } = this.#parts
    sender.properties.begin()
    if (properties.length > 0) sender.properties.add(properties, 0, properties.length)
    sender.prepare(message)
    sender.send(message, waiter, token)
  }

  /**
   * Stores all messages in one queue, or none.
   * @returns as `BatchSender.send`
   * @throws MqError as `send`
   */
  sendBatch(
    messages: readonly WholeMessage[],
    target: SendTarget,
    waiter: BatchWaiter | undefined,
  ): Promise<void> | undefined {
    const { batches, sender } = this.#parts
    const incoming = this.#begin(target)
    incoming.body = encodeBatch(
      messages.map((message) => ({ flag: 0, body: message.body, propertiesBytes: propertiesOf(message) })),
    )
    sender.properties.begin()
    return batches.send(incoming, 0, incoming.body.length, waiter)
  }

  /**
   * Returns the topic that a client sends to. Creates it if that is allowed.
   * @param defaultsOf is called if the topic has to be created
   * @throws MqError topicNotExist, noPermission, invalidParameter, groupNotExist
   */
  topicFor(name: string, defaultsOf: () => TopicDefaults): Topic {
    const { retry, topics } = this.#parts
    checkTopicToSend(name)
    const known = topics.get(name)
    if (known) return known
    if (isRetryTopic(name) || isDlqTopic(name)) return retry.topicForSend(name)
    const { isUnitMode, queueNums, template } = defaultsOf()
    return topics.forSend(name, template, queueNums, isUnitMode)
  }

  /**
   * Checks write permission for ordered and static topics, whose producers ignore the permissions in routes.
   * @throws MqError noPermission if the broker is not writable for such a topic, or a static topic is not writable
   */
  checkWritable(topic: Topic): void {
    const { config, name } = topic
    const { mappings, settings, topics } = this.#parts
    topics.checkUnlocked(name)
    topics.closure?.admit(topic)
    const isBrokerOpen = isWritable(settings.brokerPermission)
    if (isBrokerOpen && isWritable(config.perm)) return
    const isStatic = mappings.get(name) !== undefined
    if (!isBrokerOpen && (isStatic || config.order))
      throw new MqError(
        'noPermission',
        `topic ${name} is ${isStatic ? 'static' : 'ordered'}, and the broker is not writable (setting brokerPermission)`,
      )
    if (isStatic)
      throw new MqError(
        'noPermission',
        `static topic ${name} is not writable on ${settings.brokerName}. Change that with ternmq topic perm`,
      )
  }

  #begin({ peer, queueId = -1, topic: name }: SendTarget): IncomingMessage {
    const { clock, mappings, sender, settings } = this.#parts
    const topic = this.topicFor(name, () => ({
      template: SystemTopic.AUTO_CREATE,
      queueNums: settings.defaultTopicQueueNums,
      isUnitMode: false,
    }))
    this.checkWritable(topic)
    const message = this.#message
    message.topic = topic
    message.queueId = sender.queueIdOf(topic, mappings.get(name)?.forSend(queueId).newest.queueId ?? queueId)
    message.bornTimestampMs = clock.nowMs()
    if (peer.address !== this.#lastAddress) message.bornHost = hostBytes(remoteOf(peer))
    this.#lastAddress = peer.address
    message.flag = 0
    message.bodyAt = 0
    return message
  }
}

/** @throws MqError messageIllegal if a property contains a character that separates properties in the log */
function propertiesOf({ properties = new Map() }: WholeMessage): Buffer {
  return Buffer.from(propertiesText(properties))
}
