import type { Clock, Timer } from '../../base/host.ts'
import { type MessageQueue, messageQueueKey } from '../../protocol/model/message-queue.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import { count, milliseconds, type RulesOf, required } from '../checks.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { RouteCache } from '../cluster/route-cache.ts'
import { hasMaster, noMasterError } from '../cluster/topic-route.ts'
import { definedOptions } from '../defined-options.ts'
import type { Message } from '../message/message.ts'
import { type BatchEntry, checkMessage, type MessagePreparer } from '../message/prepared-message.ts'
import type { SendResult } from '../message/send-result.ts'
import { SendLane } from './send-lane.ts'
import type { PromiseSettlers, SendRequest, SendSelector } from './send-operation.ts'
import type { Sender } from './sender.ts'

/** Limits for batches of single sends. */
export interface LingerOptions {
  /** Maximum time that a message waits for others, in milliseconds. */
  readonly ms: number
  /** Maximum size of a batch in bytes. Default: 32 KiB, as in RocketMQ's client. */
  readonly bytesMax?: number
  /** Maximum number of messages in a batch. Default: 128. */
  readonly countMax?: number
}

/** Rules for the option `linger`. */
export const LINGER_RULES: RulesOf<LingerOptions> = {
  ms: required(milliseconds),
  bytesMax: count(1),
  countMax: count(1),
}

const DEFAULTS = { bytesMax: 32 * 1024, countMax: 128 } as const

interface BatcherParts {
  readonly clock: Clock
  readonly routes: RouteCache
  readonly preparer: MessagePreparer
  readonly sender: Sender
  /** Bodies of at least this size are sent alone, because a batch is not compressed. */
  readonly aloneBytesMin: number
}

/** Messages that wait to be sent together. */
interface Batch {
  readonly key: string
  readonly topic: string
  readonly request: SendRequest
  readonly waitStored: boolean
  readonly messages: Message[]
  readonly entries: BatchEntry[]
  readonly settles: PromiseSettlers<SendResult>[]
  readonly lane: OrderedQueueSends | undefined
  bytes: number
  timer: Timer | undefined
}

/** The sends to one queue that the application has chosen. They keep their order. */
interface OrderedQueueSends {
  readonly queue: MessageQueue
  readonly sends: SendLane
  /** The batch that accepts further messages. */
  batch: Batch | undefined
}

/** A running load of a topic's route. Sends wait for it, and keep their order. */
interface PendingRouteLoad {
  readonly done: Promise<unknown>
  waiting: number
}

/**
 * Combines single sends into batches: those to one queue, or to one topic if the client chooses the
 * queue. If the program chooses the queue, its messages keep their order, with one request in
 * flight at a time.
 */
export class Batcher {
  readonly #parts: BatcherParts
  readonly #limits: Required<LingerOptions>
  readonly #batches = new Map<string, Batch>()
  readonly #orderedSendsByQueue = new Map<string, OrderedQueueSends>()
  readonly #pendingRouteLoads = new Map<string, PendingRouteLoad>()
  #count = 0
  #isClosed = false
  #onIdle: () => void = () => undefined

  constructor(parts: BatcherParts, options: LingerOptions) {
    this.#parts = parts
    this.#limits = { ...DEFAULTS, ...definedOptions(options) }
  }

  /** Number of waiting messages. */
  get count(): number {
    return this.#count
  }

  /** @throws ClientError as `Sender.send`, the same for all messages of a batch */
  async send(message: Message, request: SendRequest): Promise<SendResult> {
    if (this.#isClosed) throw new ClientError('closed', 'the producer is closed')
    checkMessage(message)
    const { preparer, sender } = this.#parts
    const isTimed = isDelayed(message)
    const mayJoin = !isTimed && this.#mayJoin(message, request)
    // A delayed message is sent alone and at once, because it needs no position in the queue's order.
    if (!mayJoin && (isTimed || !request.selector)) return sender.send(preparer.one(message), request)
    const entry = mayJoin ? preparer.entry(message) : undefined
    const opening = request.selector && this.#pendingRouteLoadOf(message.topic, request.timeoutMs)
    if (!opening) return this.#enqueue(message, request, entry)
    opening.waiting++
    try {
      await opening.done
      return this.#enqueue(message, request, entry)
    } finally {
      // Later sends must keep waiting until the last waiting one has continued, to preserve the order.
      if (--opening.waiting === 0) this.#pendingRouteLoads.delete(message.topic)
    }
  }

  /** Sends all waiting messages. Resolves when the last of them is in flight. */
  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled([...this.#pendingRouteLoads.values()].map(({ done }) => done))
    for (const batch of this.#batches.values()) this.#flush(batch)
    for (const { batch } of this.#orderedSendsByQueue.values()) if (batch) this.#flush(batch)
    if (this.#orderedSendsByQueue.size === 0) return
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve
    })
  }

  /** Whether a message may join a batch. One with an abort signal or a large body may not. */
  #mayJoin({ topic, body }: Message, { signal }: SendRequest): boolean {
    const bytesMax = Math.min(this.#parts.aloneBytesMin, this.#limits.bytesMax)
    return signal === undefined && body.length < bytesMax && !isRetryTopic(topic)
  }

  /** Returns the route load that a send must wait for, if any: a selector needs the queues, which need a master. */
  #pendingRouteLoadOf(topic: string, timeoutMs: number): PendingRouteLoad | undefined {
    const { routes } = this.#parts
    const known = this.#pendingRouteLoads.get(topic)
    const route = routes.get(topic)
    if (known || (route && hasMaster(route))) return known
    const opening = { done: routes.loadWithMaster(topic, timeoutMs), waiting: 0 }
    this.#pendingRouteLoads.set(topic, opening)
    return opening
  }

  /** Queues a message for sending. @param entry its batch form; undefined if it is sent alone, to a selected queue */
  #enqueue(message: Message, request: SendRequest, entry: BatchEntry | undefined): Promise<SendResult> {
    return new Promise((resolve, reject) => {
      const settle = { resolve, reject }
      if (entry) this.#add(this.#batchOf(message, request), message, entry, settle)
      else this.#sendAlone(message, request, settle)
    })
  }

  /** Returns the ordered sends of the selected queue. @throws ClientError topicNotExist, and the selector's errors */
  #orderedSendsOf(topic: string, selector: SendSelector): OrderedQueueSends {
    const route = this.#parts.routes.get(topic)
    if (route && !hasMaster(route)) throw noMasterError(topic)
    const queue: MessageQueue | undefined = selector(route?.writeQueues ?? [])
    if (!queue) throw new ClientError('topicNotExist', `topic ${topic} does not have the chosen queue`)
    const key = messageQueueKey(queue)
    const known = this.#orderedSendsByQueue.get(key)
    if (known) return known
    const lane: OrderedQueueSends = {
      queue,
      sends: new SendLane(() => this.#removeIdleLane(key, lane)),
      batch: undefined,
    }
    this.#orderedSendsByQueue.set(key, lane)
    return lane
  }

  #removeIdleLane(key: string, lane: OrderedQueueSends): void {
    if (lane.batch) return
    this.#orderedSendsByQueue.delete(key)
    if (this.#orderedSendsByQueue.size === 0) this.#onIdle()
  }

  #batchOf({ topic, waitStored = true }: Message, request: SendRequest): Batch {
    const { selector, timeoutMs, signal } = request
    const lane = selector && this.#orderedSendsOf(topic, selector)
    const key = `${topic} ${timeoutMs} ${waitStored}`
    const known = lane ? lane.batch : this.#batches.get(key)
    if (known?.key === key) return known
    // Send a waiting batch with different options first, to keep the order.
    if (known) this.#flush(known)
    const batch: Batch = {
      key,
      topic,
      waitStored,
      lane,
      messages: [],
      entries: [],
      settles: [],
      bytes: 0,
      request: { selector: lane && (() => lane.queue), timeoutMs, signal },
      timer: this.#parts.clock.after(this.#limits.ms, () => this.#flush(batch)),
    }
    if (lane) lane.batch = batch
    else this.#batches.set(key, batch)
    return batch
  }

  #add(batch: Batch, message: Message, entry: BatchEntry, settle: PromiseSettlers<SendResult>): void {
    this.#count++
    batch.messages.push(message)
    batch.entries.push(entry)
    batch.settles.push(settle)
    batch.bytes += entry.body.length + entry.propertiesBytes.length
    const { bytesMax, countMax } = this.#limits
    if (batch.bytes >= bytesMax || batch.entries.length >= countMax) this.#flush(batch)
  }

  #sendAlone(message: Message, request: SendRequest, { resolve, reject }: PromiseSettlers<SendResult>): void {
    const { preparer, sender } = this.#parts
    const { selector, signal } = request
    if (!selector) throw new ClientError('invalidParameter', 'a message without a chosen queue has no lane')
    // Prepare the message first: if that threw later, the queue's empty list of ordered sends would never be removed.
    const prepared = preparer.one(message)
    const lane = this.#orderedSendsOf(message.topic, selector)
    const abort = (): void => reject(signal?.reason)
    signal?.addEventListener('abort', abort, { once: true })
    if (lane.batch) this.#flush(lane.batch)
    this.#count++
    lane.sends.add(async () => {
      this.#count--
      try {
        resolve(await sender.send(prepared, { ...request, selector: () => lane.queue }))
      } catch (error) {
        reject(error)
      } finally {
        signal?.removeEventListener('abort', abort)
      }
    })
  }

  #flush(batch: Batch): void {
    batch.timer?.cancel()
    const { key, lane } = batch
    if (!lane) {
      this.#batches.delete(key)
      void this.#send(batch)
      return
    }
    lane.batch = undefined
    lane.sends.add(() => this.#send(batch))
  }

  async #send({ topic, request, waitStored, messages, entries, settles }: Batch): Promise<void> {
    const { preparer, sender } = this.#parts
    const [first] = messages
    this.#count -= messages.length
    try {
      const isAlone = messages.length === 1 && first !== undefined
      const prepared = isAlone ? preparer.one(first) : preparer.join(topic, entries, waitStored)
      const result = await sender.send(prepared, request)
      const results = resultsOf(result, prepared.ids)
      for (const [index, each] of results.entries()) settles[index]?.resolve(each)
    } catch (error) {
      for (const { reject } of settles) reject(clientErrorOf(error))
    }
  }
}

function isDelayed({ delayLevel, delayMs, deliverAtMs }: Message): boolean {
  return delayLevel !== undefined || delayMs !== undefined || deliverAtMs !== undefined
}

/** Returns the result of each message of a batch. */
function resultsOf(result: SendResult, ids: readonly string[]): SendResult[] {
  const offsetIds = result.offsetMessageId.split(',')
  return ids.map((messageId, index) => ({
    ...result,
    messageId,
    offsetMessageId: offsetIds[index] ?? '',
    queueOffset: result.queueOffset + index,
  }))
}
