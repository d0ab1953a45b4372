import type { BodyCompression } from '../../protocol/message/message-body.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { type AbortOptions, abortable } from '../async/abortable.ts'
import {
  abortSignal,
  booleanRule,
  check,
  checkGroupName,
  checkOptions,
  count,
  invalidValueError,
  isRecord,
  milliseconds,
  objectRuleOf,
  oneOf,
  type RulesOf,
  receivedMessage,
  signalOf,
  text,
} from '../checks.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import { noMasterError } from '../cluster/topic-route.ts'
import { definedOptions } from '../defined-options.ts'
import { type SendInfo, withProperties } from '../instrumentation/instrumentation.ts'
import type { Message } from '../message/message.ts'
import {
  checkMessage,
  type MessageExtra,
  MessagePreparer,
  PREPARE_DEFAULTS,
} from '../message/prepared-message.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import { type ReplyMessage, replyQueue, replyTo } from '../message/reply.ts'
import type { SendBatchResult, SendResult } from '../message/send-result.ts'
import { Batcher, LINGER_RULES, type LingerOptions } from './batcher.ts'
import { type QueueChoice, selectorOf } from './queue-choice.ts'
import type { SendRequest } from './send-operation.ts'
import { Sender } from './sender.ts'

/** Options of a producer: retries, limits and compression. */
export interface ProducerOptions {
  /** Name of the producer group. Producers with the same purpose share it. Default: `ternmq-producer`. */
  readonly group?: string
  /**
   * Time limit of a send with all its retries, in milliseconds. The search for the brokers of a new
   * topic does not count. Default: 3000.
   */
  readonly timeoutMs?: number
  /** How often a failed send is retried at another broker. Not used if the program chooses the queue. Default: 2. */
  readonly retries?: number
  /** Maximum number of sends in flight. Further sends wait. Default: 1024. */
  readonly inFlightMax?: number
  /** Maximum size of all sends in flight, in bytes. Further sends wait. Default: 8 MiB. */
  readonly inFlightBytesMax?: number
  /** Bodies of at least this many bytes are compressed. Default: 4096. */
  readonly compressBytesMin?: number
  /**
   * Compression method. All clients can read `zlib`. `lz4` requires the package lz4-napi, `zstd`
   * requires Node.js 22.15 or zstd-wasm, and both require RocketMQ 5 clients as consumers.
   * Default: `zlib`.
   */
  readonly compression?: BodyCompression
  /** Maximum size of a body before compression, in bytes. RocketMQ's brokers have the same limit. Default: 4 MiB. */
  readonly bodyBytesMax?: number
  /** Combines single sends into batches. Default: none, each message is sent alone. */
  readonly linger?: LingerOptions
  /** Whether to avoid brokers for some time after they were slow or unreachable. Default: true. */
  readonly avoidsSlowBrokers?: boolean
}

/** Options of a single send: its queue and time limit. */
export interface SendOptions extends QueueChoice, AbortOptions {
  /** Time limit of this send with all its retries, in milliseconds. Default: the `timeoutMs` of the producer. */
  readonly timeoutMs?: number
}

const DEFAULTS = {
  group: 'ternmq-producer',
  timeoutMs: 3000,
  retries: 2,
  inFlightMax: 1024,
  inFlightBytesMax: 8 * 1024 * 1024,
  avoidsSlowBrokers: true,
  ...PREPARE_DEFAULTS,
} as const satisfies Required<Omit<ProducerOptions, 'linger'>>

/** Rules for the options of a producer. */
export const PRODUCER_RULES: RulesOf<ProducerOptions> = {
  group: text,
  timeoutMs: milliseconds,
  retries: count(0),
  inFlightMax: count(1),
  inFlightBytesMax: count(1),
  compressBytesMin: count(0),
  compression: oneOf('zlib', 'lz4', 'zstd'),
  bodyBytesMax: count(1),
  linger: objectRuleOf(LINGER_RULES),
  avoidsSlowBrokers: booleanRule,
}

/** Sends messages. Many sends can be in flight at once. They share one connection per broker. */
export class Producer {
  readonly group: string
  readonly #instance: ClientInstance
  readonly #timeoutMs: number
  readonly #preparer: MessagePreparer
  readonly #sender: Sender
  readonly #batcher: Batcher | undefined
  readonly #onClosed: () => void
  #closing: Promise<void> | undefined

  /**
   * @param onClosed called when the producer is closed
   * @throws ClientError invalidParameter for an invalid option, notSupported when the codec of
   *   `compression` is missing
   */
  constructor(
    instance: ClientInstance,
    options: ProducerOptions = {},
    onClosed: () => void = () => undefined,
  ) {
    checkOptions(options, PRODUCER_RULES)
    const all = { ...DEFAULTS, ...definedOptions(options) }
    checkGroupName(all.group)
    this.group = all.group
    this.#onClosed = onClosed
    this.#instance = instance
    this.#timeoutMs = all.timeoutMs
    this.#preparer = new MessagePreparer(instance.host.clock, instance.uniqueKeys, all)
    this.#sender = new Sender(instance, {
      group: all.group,
      retries: all.retries,
      isAvoidingSlow: all.avoidsSlowBrokers,
      countMax: all.inFlightMax,
      bytesMax: all.inFlightBytesMax,
    })
    const { clock } = instance.host
    const parts = {
      clock,
      routes: instance.routes,
      preparer: this.#preparer,
      sender: this.#sender,
      aloneBytesMin: all.compressBytesMin,
    }
    this.#batcher = options.linger && new Batcher(parts, options.linger)
    instance.heartbeats.addProducerGroup(all.group)
  }

  /**
   * Sends a message. Resolves once the broker has stored it as its `flushDiskType` requires.
   * @throws ClientError topicNotExist, timeout, connectionLost, busy and other errors of brokers;
   *   the reason of the signal. After timeout and connectionLost the message may have been stored.
   */
  send(message: Message, options: SendOptions = {}): Promise<SendResult> {
    if (this.#instance.instruments.watchesSends) return this.#sendInstrumented(message, options, 'message')
    return this.#send(message, options, undefined)
  }

  /**
   * Sends a message without waiting for a response. Resolves when the connection has accepted it.
   * The message may be lost.
   * @throws ClientError topicNotExist, connectionLost
   */
  sendOneway(message: Message, options: SendOptions = {}): Promise<void> {
    try {
      const request = this.#requestOf(options, message)
      return this.#sender.sendOneway(this.#preparer.one(message), request)
    } catch (error) {
      return Promise.reject(clientErrorOf(error))
    }
  }

  /**
   * Sends messages of one topic as a unit: all are stored with consecutive offsets, or none.
   * Limits: `bodyBytesMax` in total, and 32,768 messages.
   * @throws as `send`
   */
  async sendBatch(messages: readonly Message[], options: SendOptions = {}): Promise<SendBatchResult> {
    if (!Array.isArray(messages))
      throw invalidValueError('messages', { expected: 'an array of messages' }, messages)
    for (const message of messages) checkMessage(message)
    const { instruments } = this.#instance
    if (!instruments.watchesSends) return this.#sendBatch(messages, options)
    const isOrdered = selectorOf(options) !== undefined
    return instruments.send(
      { messages, group: this.group, kind: 'batch', isOrdered },
      (properties) =>
        this.#sendBatch(
          messages.map((message) => withProperties(message, properties)),
          options,
        ),
      firstOf,
    )
  }

  /**
   * Sends a message and waits for the reply of its consumer.
   * @param options `timeoutMs` is the time limit for send and reply together
   * @throws as `send`; timeout when no reply has arrived, closed when the client is closed
   */
  async request(message: Message, options: SendOptions = {}): Promise<ReceivedMessage> {
    checkMessage(message)
    const { timeoutMs, signal } = this.#requestOf(options, message)
    signal?.throwIfAborted()
    await abortable(this.#instance.heartbeatMasters(message.topic), signal)
    const expected = this.#instance.replies.expect(timeoutMs, signal)
    try {
      const extra = { properties: expected.properties }
      await this.sendWith(message, options, { kind: 'request', extra })
    } catch (error) {
      expected.forget()
      throw error
    }
    return expected.reply
  }

  /**
   * Replies to a message that was sent with `request`.
   * @throws as `send`; invalidParameter when the sender expects no reply, refused when the sender
   *   is disconnected
   */
  async reply(
    request: ReceivedMessage,
    reply: ReplyMessage,
    options: AbortOptions = {},
  ): Promise<SendResult> {
    check('request', request, receivedMessage)
    if (!isRecord(reply)) throw invalidValueError('reply', { expected: 'an object with a body' }, reply)
    signalOf(options)
    const { topic, extra } = replyTo(request)
    const select = (queues: readonly MessageQueue[]): MessageQueue => replyQueue(queues, request)
    return this.sendWith({ ...reply, topic }, { select, ...options }, { kind: 'reply', extra })
  }

  /**
   * Cancels a message with `delayMs` or `deliverAtMs` that is not delivered yet. The broker must
   * have `recallMessageEnable` set.
   * @param recallHandle from the result of the send
   * @returns the message id
   * @throws ClientError noPermission when the broker does not allow it, invalidParameter for an
   *   invalid handle, refused when it is too late
   */
  async recall(topic: string, recallHandle: string, options?: AbortOptions): Promise<string> {
    const signal = signalOf(options)
    check('topic', topic, text)
    check('recallHandle', recallHandle, text)
    const { routes, brokers } = this.#instance
    const { data } = await abortable(routes.load(topic), signal)
    const [, , brokerName = ''] = Buffer.from(recallHandle, 'base64url').toString().split(' ')
    const address = routes.masterOf(brokerName)
    if (address === undefined) {
      if (data.brokerDatas.some((broker) => broker.brokerName === brokerName)) throw noMasterError(topic)
      throw new ClientError(
        'invalidParameter',
        `invalid recall handle "${recallHandle}": it names no broker of topic ${topic}`,
      )
    }
    return abortable(brokers.recall(address, { producerGroup: this.group, topic, recallHandle }), signal)
  }

  /**
   * Sends a message with extra properties. Called by the client's transaction and sequenced producers.
   * @internal
   */
  sendWith(
    message: Message,
    options: SendOptions,
    { kind, extra }: { kind: SendInfo['kind']; extra: MessageExtra },
  ): Promise<SendResult> {
    if (this.#instance.instruments.watchesSends) return this.#sendInstrumented(message, options, kind, extra)
    return this.#send(message, options, extra)
  }

  /**
   * Returns a topic's writable queues, sorted by broker and queue id. Includes those of a group without a leader.
   * @throws ClientError topicNotExist, connectionLost
   */
  async queues(topic: string, options?: AbortOptions): Promise<readonly MessageQueue[]> {
    const signal = signalOf(options)
    check('topic', topic, text)
    // Wait for a master: without one, the route lists no queues although the topic has some.
    const route = await abortable(this.#instance.routes.loadWithMaster(topic, this.#timeoutMs), signal)
    return route.writeQueues
  }

  /**
   * Whether the broker group of a queue has a master.
   * @internal
   */
  hasMaster(queue: MessageQueue): boolean {
    const { routes } = this.#instance
    return routes.masterOf(routes.brokerNameOf(queue)) !== undefined
  }

  /** Number of sends that are in flight or waiting. */
  get pendingCount(): number {
    return this.#sender.pendingCount + (this.#batcher?.count ?? 0)
  }

  /** Accepts no more messages and waits for those in flight. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #close(): Promise<void> {
    await this.#batcher?.close()
    await this.#sender.close()
    await this.#instance.leaveProducerGroup(this.group)
    this.#onClosed()
  }

  async #sendBatch(messages: readonly Message[], options: SendOptions): Promise<SendBatchResult> {
    const batch = this.#preparer.batch(messages)
    const [first] = messages
    const result = await this.#sender.send(batch, this.#requestOf(options, first as Message))
    const { status, offsetMessageId, queue, queueOffset } = result
    return {
      status,
      messageIds: batch.ids,
      offsetMessageIds: offsetMessageId.split(','),
      queue,
      queueOffset,
    }
  }

  #send(message: Message, options: SendOptions, extra: MessageExtra | undefined): Promise<SendResult> {
    try {
      const request = this.#requestOf(options, message)
      if (extra) return this.#sender.send(this.#preparer.one(message, extra), request)
      if (this.#batcher) return this.#batcher.send(message, request)
      return this.#sender.send(this.#preparer.one(message), request)
    } catch (error) {
      return Promise.reject(clientErrorOf(error))
    }
  }

  async #sendInstrumented(
    message: Message,
    options: SendOptions,
    kind: SendInfo['kind'],
    extra?: MessageExtra,
  ): Promise<SendResult> {
    checkMessage(message)
    const isOrdered = this.#requestOf(options, message).selector !== undefined
    return this.#instance.instruments.send(
      { messages: [message], group: this.group, kind, isOrdered },
      (properties) => this.#send(withProperties(message, properties), options, extra),
      (result) => result,
    )
  }

  #requestOf(options: SendOptions, message: Message): SendRequest {
    if (!isRecord(options)) throw invalidValueError('options', { expected: 'an object' }, options)
    const select = selectorOf(options)
    const { timeoutMs = this.#timeoutMs, signal } = options
    if (!milliseconds.accepts(timeoutMs)) throw invalidValueError('timeoutMs', milliseconds, timeoutMs)
    if (signal !== undefined) check('signal', signal, abortSignal)
    return { selector: select && ((queues) => select(queues, message)), timeoutMs, signal }
  }
}

/** Converts a batch's result to the send result of its first message. */
function firstOf({ status, messageIds, offsetMessageIds, queue, queueOffset }: SendBatchResult): SendResult {
  const [messageId = ''] = messageIds
  const [offsetMessageId = ''] = offsetMessageIds
  return { status, messageId, offsetMessageId, queue, queueOffset }
}
