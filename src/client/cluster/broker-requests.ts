import { type ClientConfigCheck, encodeClientConfigCheck } from '../../protocol/body/client-config-check.ts'
import { decodeConsumerList } from '../../protocol/body/consumer-list.ts'
import { decodeLockedQueues, encodeLockBatch } from '../../protocol/body/lock-batch.ts'
import type { CommandParts, RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { ConsumerCause } from '../../protocol/message/dead-letter-reason.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { ClientError, clientErrorOf, refusalOf } from '../client-error.ts'
import type { RouteCache } from './route-cache.ts'

/** Timeout for all requests except sends and pulls. */
export const REQUEST_TIMEOUT_MS = 3000

/** Which message to find if several have the same time: the first (`LOWER`) or the last (`UPPER`). */
export type Boundary = 'LOWER' | 'UPPER'

/** A failed message that its consumer returns to the broker. */
export interface SendBack {
  readonly group: string
  readonly queue: MessageQueue
  readonly commitLogOffset: number
  readonly messageId: string
  readonly originTopic: string
  /** 0: the broker chooses the delay. -1: the message goes to the dead-letter queue. */
  readonly delayLevel: number
  /** Maximum number of retries before the message goes to the dead-letter queue. */
  readonly reconsumeTimesMax: number
  /** Why the message became a dead letter. Only TernMQ brokers store it. */
  readonly cause?: ConsumerCause
  readonly reason?: string | undefined
}

/** Result of a transaction. */
export interface EndTransaction {
  readonly producerGroup: string
  readonly topic: string
  readonly messageId: string
  /** Position of the half message in the commit log, and in the queue of half messages. */
  readonly commitLogOffset: number
  readonly halfQueueOffset: number
  /** Commit or rollback bit of `MessageSysFlag`, or 0 for unknown. */
  readonly outcomeFlag: number
  /** Whether this result is the response to a transaction check by the broker. */
  readonly isCheck: boolean
}

/** Requests to brokers, except sends and pulls. Every method throws ClientError. */
export class BrokerRequests {
  readonly #remoting: RemotingClient
  readonly #routes: RouteCache

  constructor(remoting: RemotingClient, routes: RouteCache) {
    this.#remoting = remoting
    this.#routes = routes
  }

  async maxOffset(queue: MessageQueue): Promise<number> {
    return this.#requestOffset(RequestCode.GET_MAX_OFFSET, queue, {})
  }

  async minOffset(queue: MessageQueue): Promise<number> {
    return this.#requestOffset(RequestCode.GET_MIN_OFFSET, queue, {})
  }

  /** Returns the offset of the first message that was stored at `timestampMs` or later, or the end of the queue. */
  async searchOffset(
    queue: MessageQueue,
    timestampMs: number,
    boundary: Boundary = 'LOWER',
  ): Promise<number> {
    const fields = { timestamp: String(timestampMs), boundaryType: boundary }
    return this.#requestOffset(RequestCode.SEARCH_OFFSET_BY_TIMESTAMP, queue, fields)
  }

  /** Returns the committed offset of a group, or undefined if there is none. */
  async committedOffset(group: string, queue: MessageQueue): Promise<number | undefined> {
    try {
      // Turn off `setZeroIfNotFound`, or brokers report offset 0 if the first message of the queue is still in memory.
      const fields = { consumerGroup: group, setZeroIfNotFound: 'false' }
      return await this.#requestOffset(RequestCode.QUERY_CONSUMER_OFFSET, queue, fields)
    } catch (error) {
      if (clientErrorOf(error).code === 'notFound') return undefined
      throw error
    }
  }

  /** Address of the master; undefined while there is none. */
  masterAddress(queue: MessageQueue): string | undefined {
    return this.#routes.masterOf(this.#routes.brokerNameOf(queue))
  }

  async commitOffset(group: string, queue: MessageQueue, offset: number): Promise<void> {
    const fields = { consumerGroup: group, commitOffset: String(offset) }
    await this.#callForQueue(RequestCode.UPDATE_CONSUMER_OFFSET, queue, fields)
  }

  /**
   * Checks that the broker accepts a filter expression.
   * @throws ClientError subscriptionParseFailed, refused
   */
  async checkSubscription(address: string, check: ClientConfigCheck): Promise<void> {
    const body = encodeClientConfigCheck(check)
    await this.call(address, { code: RequestCode.CHECK_CLIENT_CONFIG, body })
  }

  /** Returns the ids of the group's clients that are connected to the broker. */
  async consumerIds(group: string, address: string): Promise<string[]> {
    const extFields = { consumerGroup: group }
    const command = { code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, extFields }
    const response = await this.#invoke(address, command)
    // Brokers respond with code 1 (SYSTEM_ERROR) for a group without clients.
    if (response.code === ResponseCode.SYSTEM_ERROR) return []
    if (response.code !== ResponseCode.SUCCESS) throw refusalOf(response, `consumers of group ${group}`)
    return decodeConsumerList(response.body)
  }

  /**
   * Locks queues of one broker for this client.
   * @returns the queues that it holds now
   */
  async lock(group: string, clientId: string, queues: readonly MessageQueue[]): Promise<MessageQueue[]> {
    const first = queues[0]
    if (!first) return []
    const body = encodeLockBatch({ consumerGroup: group, clientId, onlyThisBroker: false, queues })
    const response = await this.call(this.#masterOf(first), { code: RequestCode.LOCK_BATCH_MQ, body })
    return decodeLockedQueues(response.body)
  }

  /** Unlocks queues of one broker. */
  async unlock(group: string, clientId: string, queues: readonly MessageQueue[]): Promise<void> {
    const first = queues[0]
    if (!first) return
    const body = encodeLockBatch({ consumerGroup: group, clientId, onlyThisBroker: false, queues })
    await this.call(this.#masterOf(first), { code: RequestCode.UNLOCK_BATCH_MQ, body })
  }

  /** Removes a client from a group. */
  async unregister(
    address: string,
    client: { clientId: string; consumerGroup?: string; producerGroup?: string },
  ): Promise<void> {
    const { clientId: clientID, consumerGroup, producerGroup } = client
    const extFields = {
      clientID,
      ...(consumerGroup !== undefined && { consumerGroup }),
      ...(producerGroup !== undefined && { producerGroup }),
    }
    await this.call(address, { code: RequestCode.UNREGISTER_CLIENT, extFields })
  }

  /** Lets the broker retry a message after a delay, or move it to the dead-letter queue. */
  async sendBack(message: SendBack): Promise<void> {
    const extFields = {
      group: message.group,
      offset: String(message.commitLogOffset),
      delayLevel: String(message.delayLevel),
      originMsgId: message.messageId,
      originTopic: message.originTopic,
      unitMode: 'false',
      maxReconsumeTimes: String(message.reconsumeTimesMax),
      ...(message.cause && { cause: message.cause }),
      ...(message.reason !== undefined && { reason: message.reason }),
    }
    await this.call(this.#masterOf(message.queue), { code: RequestCode.CONSUMER_SEND_MSG_BACK, extFields })
  }

  /**
   * Sends the result of a transaction. Brokers do not respond to an unknown result or to the result
   * of a check (docs/protocol/requests.md#end-a-transaction). In these cases it resolves when the
   * request is sent.
   */
  async endTransaction(address: string, end: EndTransaction): Promise<void> {
    const extFields = {
      producerGroup: end.producerGroup,
      topic: end.topic,
      tranStateTableOffset: String(end.halfQueueOffset),
      commitLogOffset: String(end.commitLogOffset),
      commitOrRollback: String(end.outcomeFlag),
      fromTransactionCheck: String(end.isCheck),
      msgId: end.messageId,
      transactionId: end.messageId,
    }
    const command = { code: RequestCode.END_TRANSACTION, extFields }
    if (end.isCheck || end.outcomeFlag === 0) await this.#remoting.sendOneway(address, command)
    else await this.call(address, command)
  }

  /**
   * Cancels a message that is not delivered yet.
   * @returns its id
   */
  async recall(address: string, fields: Readonly<Record<string, string>>): Promise<string> {
    const response = await this.call(address, { code: RequestCode.RECALL_MESSAGE, extFields: fields })
    return response.extFields.msgId ?? ''
  }

  /**
   * Sends a request.
   * @param how `kind`: the kind of server, for errors
   * @throws ClientError for every response code but SUCCESS
   */
  async call(
    address: string,
    command: Omit<CommandParts, 'opaque'>,
    { kind = 'broker', timeoutMs }: { readonly kind?: string; readonly timeoutMs?: number } = {},
  ): Promise<RemotingCommand> {
    const response = await this.#invoke(address, command, timeoutMs)
    if (response.code !== ResponseCode.SUCCESS) throw refusalOf(response, `${kind} ${address}`)
    return response
  }

  async #invoke(
    address: string,
    command: Omit<CommandParts, 'opaque'>,
    timeoutMs = REQUEST_TIMEOUT_MS,
  ): Promise<RemotingCommand> {
    try {
      return await this.#remoting.invoke(address, command, timeoutMs)
    } catch (error) {
      throw clientErrorOf(error)
    }
  }

  async #requestOffset(code: number, queue: MessageQueue, fields: Record<string, string>): Promise<number> {
    const response = await this.#callForQueue(code, queue, fields)
    const offset = Number(response.extFields.offset ?? Number.NaN)
    if (Number.isSafeInteger(offset)) return offset
    throw new ClientError(
      'badBody',
      `queue ${queue.queueId} of ${queue.topic}: the response of the broker has no offset`,
    )
  }

  /** Sends a request about a queue. Follows a queue of a static topic that has moved. */
  async #callForQueue(
    code: number,
    queue: MessageQueue,
    fields: Record<string, string>,
  ): Promise<RemotingCommand> {
    const { queueId, topic } = queue
    const isStatic = (this.#routes.get(topic)?.leaders.length ?? 0) > 0
    const kind = isStatic && { lo: String(isLogicalQueue(queue)) }
    const command = { code, extFields: { topic, queueId: String(queueId), ...kind, ...fields } }
    try {
      return await this.call(this.#readableAddressOf(queue), command)
    } catch (error) {
      if (clientErrorOf(error).code !== 'notLeader') throw error
      await this.#routes.reload(topic)
      return this.call(this.#readableAddressOf(queue), command)
    }
  }

  #masterOf(queue: MessageQueue): string {
    const { topic } = queue
    const brokerName = this.#routes.brokerNameOf(queue)
    const address = this.#routes.masterOf(brokerName)
    if (address !== undefined) return address
    // Reload the route, because a master that has just started is not in it yet.
    this.#routes.refreshAfterError(topic)
    throw new ClientError('connectionLost', `the address of broker ${brokerName} is unknown`)
  }

  /** Returns the address of the queue's master or, while there is none, of a slave, which also stores offsets. */
  #readableAddressOf(queue: MessageQueue): string {
    const { topic } = queue
    const brokerName = this.#routes.brokerNameOf(queue)
    const address = this.#routes.masterOf(brokerName)
    if (address !== undefined) return address
    this.#routes.refreshAfterError(topic)
    return this.#routes.addressOf(brokerName, 0) ?? this.#masterOf(queue)
  }
}
