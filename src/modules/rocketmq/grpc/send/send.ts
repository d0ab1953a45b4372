import { MqError } from '../../../../base/errors.ts'
import type { Steps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { recallHandleText } from '../../../../protocol/message/recall-handle.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { Call } from '../call.ts'
import { Code, type Message } from '../codec/generated/definition.ts'
import type { SendMessageRequest } from '../codec/generated/service.ts'
import { forward, type RawRequest } from '../forwarding.ts'
import type { GrpcCaller } from '../grpc-caller.ts'
import type { GrpcParts } from '../grpc-parts.ts'
import { topicOf } from '../names.ts'
import type { RouteCalls } from '../routes.ts'
import { quoted, Refusal, statusOf } from '../status.ts'
import { acceptsType } from './message-types.ts'
import { chooseQueue } from './queue-choice.ts'
import { SendResponse } from './send-response.ts'
import { type SendLimits, type SentMessage, sentMessageOf } from './sent-message.ts'

const MESSAGES_MAX = 10_000

/** A request with at most this many messages is handled without yielding to the event loop. */
const SINGLE_STEP_MESSAGES_MAX = 64

/** A SendMessage request whose messages have passed validation. */
interface ValidatedSend {
  readonly call: Call
  readonly raw: RawRequest
  readonly topic: string
  readonly messages: readonly SentMessage[]
}

interface SendCallsParts extends Pick<GrpcParts, 'cluster' | 'settings'> {
  readonly broker: Broker
  readonly routes: RouteCalls
  /** Registers which clients can answer transaction checks for a topic. */
  readonly sessions: { produces(caller: GrpcCaller, topic: string): void }
}

/**
 * Handles SendMessage: validates all messages of a request, then stores them in order in one queue. The gateway chooses
 * the queue, as RocketMQ's proxy does, because clients choose differently or not at all.
 */
export class SendCalls {
  readonly #parts: SendCallsParts
  /** Round-robin counter for choosing a queue, by topic. */
  readonly #roundRobinCounts = new WeakMap<Topic, number>()
  #clusterRoundRobin = 0

  constructor(parts: SendCallsParts) {
    this.#parts = parts
  }

  send({ messages: given }: SendMessageRequest, call: Call, raw: RawRequest): void | Promise<void> {
    const topic = commonTopicOf(given)
    const messages: SentMessage[] = []
    const send = { call, raw, topic, messages }
    if (given.length > SINGLE_STEP_MESSAGES_MAX) return this.#sendMany(given, messages, send)
    const limits = this.#limits()
    let bytes = 0
    for (const message of given) bytes += addMessage(messages, sentMessageOf(message, topic, limits, bytes))
    return this.#storeOrRoute(send)
  }

  async #sendMany(given: readonly Message[], messages: SentMessage[], send: ValidatedSend): Promise<void> {
    const limits = this.#limits()
    function* checking(): Steps {
      let bytes = 0
      for (const message of given) {
        bytes += addMessage(messages, sentMessageOf(message, send.topic, limits, bytes))
        yield
      }
    }
    await this.#runSteps(send, checking())
    await this.#storeOrRoute(send)
  }

  /** Stores the messages on this broker, unless choosing their queue requires the cluster's route. */
  #storeOrRoute(send: ValidatedSend): void | Promise<void> {
    const { role, topics } = this.#parts.broker
    const { call, messages } = send
    if (call.forwardedQueueId !== undefined) return this.#store(send, call.forwardedQueueId)
    this.#admit(send)
    const topic = topics.get(send.topic)
    const isOpen = topic && isWritable(topics.routedPermOf(topic)) && !role.isSlave
    const group = messages[0]?.group
    if (!isOpen || group !== undefined || topic.config.writeQueueNums === 0) return this.#route(send, group)
    const turn = this.#roundRobinCounts.get(topic) ?? 0
    this.#roundRobinCounts.set(topic, turn + 1)
    return this.#store(send, turn % topic.config.writeQueueNums)
  }

  async #route(send: ValidatedSend, group: string | undefined): Promise<void> {
    const { broker, cluster, routes } = this.#parts
    const { call, raw, topic } = send
    const available = await routes.require(topic)
    // Include unavailable brokers, so that a message group always maps to the same queue.
    const unavailable = group === undefined ? [] : cluster.unavailableOf(topic)
    const all = [...available, ...unavailable].sort((one, other) =>
      one.brokerName < other.brokerName ? -1 : 1,
    )
    const queue = chooseQueue(all, group ?? this.#clusterRoundRobin++)
    if (!queue)
      throw new MqError(
        'noPermission',
        `topic ${topic} has no writable queue: see its perm, and brokerPermission`,
      )
    if (unavailable.some(({ brokerName }) => brokerName === queue.brokerName))
      throw new MqError(
        'busy',
        `the queue of this message group is on ${queue.brokerName}, which is unavailable. Try again`,
      )
    const { brokerName } = broker.settings
    const { isSlave } = broker.role
    if (queue.brokerName === brokerName && !isSlave) await this.#store(send, queue.queueId)
    else await forward(cluster, { ...queue, topic }, call, raw)
  }

  /** Registers a transactional producer, and applies the send quota. @throws MqError busy */
  #admit({ call: { caller }, messages, topic }: ValidatedSend): void {
    const { sessions } = this.#parts
    if (messages.some(isTransactional)) sessions.produces(caller, topic)
    if (!caller.hasQuota('send')) return
    const bytes = messages.reduce((sum, { body }) => sum + body.length, 0)
    caller.admitSend({ topic }, messages.length, bytes)
  }

  #store(send: ValidatedSend, queueId: number): void | Promise<void> {
    const { call, messages } = send
    this.#checkTopic(send)
    const response = new SendResponse(this.#parts.broker, call, messages)
    if (messages.length > SINGLE_STEP_MESSAGES_MAX)
      return this.#runSteps(send, this.#storing(send, queueId, response))
    for (let index = 0; index < messages.length; index++)
      if (!this.#storeOne(send, queueId, response, index)) return undefined
    return response.sent()
  }

  *#storing(send: ValidatedSend, queueId: number, response: SendResponse): Steps {
    for (let index = 0; index < send.messages.length; index++) {
      if (!this.#storeOne(send, queueId, response, index)) return
      yield
    }
    response.sent()
  }

  /** @returns false if the broker has refused the message */
  #storeOne(
    { call, messages, topic }: ValidatedSend,
    queueId: number,
    response: SendResponse,
    index: number,
  ): boolean {
    const { sender, settings } = this.#parts.broker
    const { sends } = this.#parts.broker.feature(rocketmqModel)
    const { body, bornTimestampMs, id: messageId, properties } = messages[index] as SentMessage
    try {
      sends.send({ topic, queueId, peer: call.caller, body, properties, bornTimestampMs }, response, index)
    } catch (error) {
      if (index === 0) throw error
      response.refused(index, statusOf(error))
      return false
    }
    const timerOutMs = sender.diversion?.timerOutMs
    if (timerOutMs === undefined) return true
    // Add 1 ms, so that the recall handle's time lies within the second in which the message is due.
    const handle = { topic, brokerName: settings.brokerName, deliverMs: timerOutMs + 1, messageId }
    response.setRecallHandle(index, recallHandleText(handle))
    return true
  }

  /** @throws Refusal; MqError topicNotExist, notSupported */
  #checkTopic({ messages, topic }: ValidatedSend): void {
    const { broker, settings } = this.#parts
    const topicType = broker.topics.require(topic).config.attributes.get('message.type')
    if (broker.mappings.get(topic))
      throw new MqError('notSupported', `${topic} is a static topic, which gRPC clients cannot use`)
    if (!settings.enableTopicMessageTypeCheck || groupOfTopic(topic) !== undefined) return
    for (const { type } of messages)
      if (!acceptsType(topicType, type))
        throw new Refusal(
          Code.MESSAGE_PROPERTY_CONFLICT_WITH_TYPE,
          `the message has the type ${type}, but topic ${topic} has message.type=${topicType ?? 'NORMAL'}. ` +
            `Use another topic, or: ternmq topic create ${topic} --attributes +message.type=${type === 'LITE' ? type : 'MIXED'}`,
        )
  }

  #runSteps({ call, raw }: ValidatedSend, steps: Steps): void | Promise<void> {
    return this.#parts.broker.longRequests.run({ peer: call.caller, body: raw.body }, steps)
  }

  #limits(): SendLimits {
    const { broker, settings } = this.#parts
    return {
      bodyBytesMax: broker.settings.maxMessageSize,
      delayMsMax: Math.min(settings.maxDelayTimeMills, broker.settings.timerMaxDelaySec * 1000),
      nowMs: broker.host.clock.nowMs(),
    }
  }
}

/**
 * Returns the topic of a request.
 * @throws Refusal
 */
export function commonTopicOf(messages: readonly Message[]): string {
  if (messages.length === 0) throw new Refusal(Code.MESSAGE_CORRUPTED, 'the request has no message')
  if (messages.length > MESSAGES_MAX)
    throw new Refusal(
      Code.PAYLOAD_TOO_LARGE,
      `a request may have at most ${MESSAGES_MAX} messages, got ${messages.length}`,
    )
  const topic = topicOf(messages[0]?.topic)
  for (const { topic: other } of messages)
    if (other?.name !== topic)
      throw new Refusal(
        Code.MESSAGE_CORRUPTED,
        `all messages of a request must have one topic, got ${topic} and ${quoted(other?.name ?? '')}`,
      )
  return topic
}

/**
 * Adds a message to the request's list, and returns the size of its body.
 * @throws Refusal
 */
function addMessage(messages: SentMessage[], message: SentMessage): number {
  if (messages.length > 0 && message.group !== messages[0]?.group)
    throw new Refusal(
      Code.ILLEGAL_MESSAGE_GROUP,
      'all messages of a request must have the same message_group or lite_topic, or none',
    )
  messages.push(message)
  return message.body.length
}

function isTransactional({ type }: SentMessage): boolean {
  return type === 'TRANSACTION'
}
