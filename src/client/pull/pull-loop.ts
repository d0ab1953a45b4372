import { type MqError, messageOf } from '../../base/errors.ts'
import type { HeaderScan } from '../../protocol/frame/header-scan.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { PullSysFlag } from '../../protocol/message/sys-flag.ts'
import { messageQueueKey } from '../../protocol/model/message-queue.ts'
import type { RemotingConnection } from '../../remoting/remoting-connection.ts'
import { Wakeup } from '../async/wakeup.ts'
import { ClientError, clientErrorOf, refusalOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import { type ReceivedMessage, readMessages } from '../message/received-message.ts'
import type { ConsumeCounts } from './consume-counts.ts'
import type { ProcessQueue } from './process-queue.ts'
import type { Subscription } from './subscription.ts'

/** Delay after a failed pull (pullTimeDelayMillsWhenException). */
const ERROR_DELAY_MS = 1000

/** Delay after a pull that returned at once without messages. */
const EMPTY_DELAY_MS = 100

/** Time allowed for a pull response, in addition to the long poll. RocketMQ also allows 15 s, or 30 s in total. */
const RESPONSE_MS_MAX = 15_000

export interface PullSettings {
  /** Maximum number of messages per pull. */
  readonly batchMax: number
  /** How long the broker holds a pull request without new messages. */
  readonly suspendMs: number
  /** Whether pulls use the request LITE_PULL_MESSAGE, which carries the filter each time. */
  readonly isLite: boolean
  /** Whether pulls carry the offset to commit. */
  readonly isCommitting: boolean
}

export interface PullLoopParts {
  readonly instance: ClientInstance
  readonly group: string
  readonly subscription: Subscription
  readonly queue: ProcessQueue
  readonly settings: PullSettings
  readonly consumeCounts: ConsumeCounts
}

/** Events of a pull loop. */
export interface PullListener {
  /** Messages have arrived. */
  pulled(queue: ProcessQueue, messages: readonly ReceivedMessage[], nextOffset: number): void
  /** The broker has committed the offset that the pull carried. */
  committed(queue: ProcessQueue, offset: number): void
  /** The offset does not exist, or an operator has reset the group. The queue must restart at this offset. */
  moved(queue: ProcessQueue, offset: number): void
  /** Damaged messages of the queue were skipped. */
  damaged(queue: ProcessQueue, error: ClientError): void
  /** A pull has failed and is retried. */
  stalled(queue: ProcessQueue, error: ClientError): void
}

interface PullResponse {
  readonly code: number
  readonly nextOffset: number
  readonly brokerId: number
  readonly messages: readonly ReceivedMessage[]
}

/** Pulls one queue in a loop while it is assigned and below its limits. */
export class PullLoop {
  readonly #parts: PullLoopParts
  readonly #listener: PullListener
  readonly #wakeup: Wakeup
  #isPaused = false

  constructor(parts: PullLoopParts, listener: PullListener) {
    this.#parts = parts
    this.#listener = listener
    this.#wakeup = new Wakeup(parts.instance.host.clock)
    parts.queue.onRoom = () => this.wake()
  }

  /** Runs until the queue is removed. Never rejects. */
  async run(): Promise<void> {
    const { queue } = this.#parts
    while (!queue.isDropped) {
      if (this.#isPaused || queue.isFull || !this.#isLocked) {
        await this.#wakeup.sleep()
        continue
      }
      try {
        await this.#pullOnce()
      } catch (error) {
        if (queue.isDropped) return
        await this.#recover(error)
      }
    }
  }

  /** Called when the limits, the lock or the assignment of the queue have changed. */
  wake(): void {
    this.#wakeup.wake()
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.wake()
  }

  get #isLocked(): boolean {
    const { queue, instance } = this.#parts
    return queue.lockedUntilMs > instance.host.clock.monoMs()
  }

  async #pullOnce(): Promise<void> {
    const { queue, instance } = this.#parts
    const brokerName = instance.routes.brokerNameOf(queue.queue)
    const address = instance.routes.addressOf(brokerName, queue.brokerId)
    if (address === undefined) {
      throw new ClientError('connectionLost', `the address of broker ${brokerName} is unknown`)
    }
    const connection = await instance.heartbeats.connection(address)
    if (queue.isDropped) return
    // Only the master commits the offset in a pull. Slaves ignore it.
    const isMaster = address === instance.routes.masterOf(brokerName)
    const commitOffset = this.#parts.settings.isCommitting && isMaster ? queue.commitOffset : 0
    const startMs = instance.host.clock.monoMs()
    const response = await this.#pull(connection, commitOffset)
    if (queue.isDropped) return
    this.#recordPullStats(response, instance.host.clock.monoMs() - startMs)
    const isEmpty = response.messages.length === 0 && response.nextOffset === queue.nextOffset
    if (commitOffset > 0) this.#listener.committed(queue, commitOffset)
    queue.brokerId = response.brokerId
    if (response.code === ResponseCode.PULL_OFFSET_MOVED) this.#listener.moved(queue, response.nextOffset)
    else this.#listener.pulled(queue, response.messages, response.nextOffset)
    if (isEmpty && instance.host.clock.monoMs() - startMs < EMPTY_DELAY_MS) {
      await this.#wakeup.sleep(EMPTY_DELAY_MS)
    }
  }

  #recordPullStats({ messages }: PullResponse, elapsedMs: number): void {
    const { queue, instance, consumeCounts } = this.#parts
    const { counts } = queue
    const nowMs = instance.host.clock.nowMs()
    counts.pulls++
    counts.pulledMs += elapsedMs
    counts.pulledMessages += messages.length
    queue.recordPull(nowMs)
    consumeCounts.sample(queue.queue.topic, nowMs)
  }

  #pull(connection: RemotingConnection, commitOffset: number): Promise<PullResponse> {
    const { suspendMs, isLite } = this.#parts.settings
    const code = isLite ? RequestCode.LITE_PULL_MESSAGE : RequestCode.PULL_MESSAGE
    const extFields = this.#pullHeaderFields(commitOffset)
    return new Promise((resolve, reject) => {
      connection.request({ code, extFields }, suspendMs + RESPONSE_MS_MAX, {
        responded: (header, bodyAt, bodyEnd) => {
          try {
            resolve(this.#read(header, bodyAt, bodyEnd, connection))
          } catch (error) {
            reject(error)
          }
        },
        failed: reject,
      })
    })
  }

  #pullHeaderFields(commitOffset: number): Record<string, string> {
    const { group, queue, settings, subscription } = this.#parts
    const { topic, queueId } = queue.queue
    const flags =
      PullSysFlag.SUSPEND |
      (commitOffset > 0 ? PullSysFlag.COMMIT_OFFSET : 0) |
      (settings.isLite ? PullSysFlag.SUBSCRIPTION | PullSysFlag.LITE_PULL : 0)
    return {
      consumerGroup: group,
      topic,
      queueId: String(queueId),
      queueOffset: String(queue.nextOffset),
      maxMsgNums: String(settings.batchMax),
      sysFlag: String(flags),
      commitOffset: String(commitOffset),
      suspendTimeoutMillis: String(settings.suspendMs),
      subVersion: settings.isLite ? '0' : String(subscription.data.subVersion),
      ...(settings.isLite && { subscription: subscription.data.subString }),
      expressionType: subscription.data.expressionType,
    }
  }

  /** Parses a pull response. @throws ClientError for an unexpected response code; MqError for damaged data */
  #read(header: HeaderScan, bodyAt: number, bodyEnd: number, connection: RemotingConnection): PullResponse {
    const { queue, instance, subscription } = this.#parts
    const { code } = header
    switch (code) {
      case ResponseCode.SUCCESS:
      case ResponseCode.PULL_NOT_FOUND:
      case ResponseCode.PULL_RETRY_IMMEDIATELY:
      case ResponseCode.PULL_OFFSET_MOVED:
        break
      case ResponseCode.SUBSCRIPTION_NOT_EXIST:
      case ResponseCode.SUBSCRIPTION_NOT_LATEST:
        instance.heartbeats.forget(connection)
        throw refusalOf(header, `queue ${messageQueueKey(queue.queue)}`)
      default:
        throw refusalOf(header, `queue ${messageQueueKey(queue.queue)}`)
    }
    const range = { at: bodyAt, end: bodyEnd, offsetDelta: header.optionalInteger('offsetDelta', 0) }
    const isFound = code === ResponseCode.SUCCESS
    let nextOffset = header.requiredInteger('nextBeginOffset')
    const onDamaged = (error: MqError): void => {
      // Never request damaged messages again, even if the broker returns their offset as the next one.
      nextOffset = Math.max(nextOffset, queue.nextOffset + 1)
      this.#damaged(error, nextOffset)
    }
    return {
      messages: isFound
        ? readMessages(header.buffer, range, queue.queue, subscription.filter, onDamaged)
        : [],
      code,
      nextOffset,
      brokerId: header.optionalInteger('suggestWhichBrokerId', 0),
    }
  }

  #damaged(error: MqError, nextOffset: number): void {
    const { queue, instance, group } = this.#parts
    const what = `${error.message}; skipped damaged messages between offsets ${queue.nextOffset} and ${nextOffset}`
    instance.host.log.error(
      { group, queue: messageQueueKey(queue.queue), error: what },
      'skipped damaged messages',
    )
    this.#listener.damaged(queue, new ClientError('badRecord', what, { cause: error }))
  }

  async #recover(error: unknown): Promise<void> {
    const { queue, instance, group } = this.#parts
    const failure = clientErrorOf(error)
    if (failure.code === 'notLeader') {
      const before = instance.routes.brokerNameOf(queue.queue)
      await instance.routes.reload(queue.queue.topic)
      // The queue has moved to another broker, which is not a failure.
      if (instance.routes.brokerNameOf(queue.queue) !== before) return
    }
    instance.host.log.warn(
      { group, queue: messageQueueKey(queue.queue), error: messageOf(error) },
      'pulling a queue failed; retrying',
    )
    queue.brokerId = 0
    instance.routes.refreshAfterError(queue.queue.topic)
    this.#listener.stalled(queue, failure)
    await this.#wakeup.sleep(ERROR_DELAY_MS)
  }
}
