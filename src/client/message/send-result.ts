import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'

/** Ids and position of a stored message. */
export interface StoredMessage {
  /** Id from the client (UNIQ_KEY), which consumers see. */
  readonly messageId: string
  /** Id from the broker: its address and the offset in its commit log. */
  readonly offsetMessageId: string
  readonly queue: MessageQueue
  readonly queueOffset: number
  /** Handle for `recall`. Only for messages with `delayMs` or `deliverAtMs`, and from brokers that support it. */
  readonly recallHandle?: string | undefined
}

/** The message is stored as the `flushDiskType` and `brokerRole` of the broker require. */
export interface SendOk extends StoredMessage {
  readonly status: 'SEND_OK'
}

/** The message is stored, but the disk or a replica did not confirm it in time. It is lost if the machine fails now. */
export interface SendUnsure extends StoredMessage {
  readonly status: 'FLUSH_DISK_TIMEOUT' | 'FLUSH_SLAVE_TIMEOUT' | 'SLAVE_NOT_AVAILABLE'
}

/** Result of a send. */
export type SendResult = SendOk | SendUnsure

/** Storage state of a sent message. */
export type SendStatus = SendResult['status']

/** Result of a batch. Its messages have consecutive offsets. */
export interface SendBatchResult {
  readonly status: SendStatus
  /** The ids of the batch's messages, in order. */
  readonly messageIds: readonly string[]
  readonly offsetMessageIds: readonly string[]
  readonly queue: MessageQueue
  /** Offset of the first message. */
  readonly queueOffset: number
}

/** Returns the storage state for a response code, or undefined for an error. */
export function sendStatusOf(responseCode: number): SendStatus | undefined {
  switch (responseCode) {
    case ResponseCode.SUCCESS:
      return 'SEND_OK'
    case ResponseCode.FLUSH_DISK_TIMEOUT:
      return 'FLUSH_DISK_TIMEOUT'
    case ResponseCode.FLUSH_SLAVE_TIMEOUT:
      return 'FLUSH_SLAVE_TIMEOUT'
    case ResponseCode.SLAVE_NOT_AVAILABLE:
      return 'SLAVE_NOT_AVAILABLE'
    default:
      return undefined
  }
}

/**
 * Response codes after which the send is retried at another broker (as RocketMQ's producer does for
 * synchronous sends).
 */
export const retryOnOtherBroker: ReadonlySet<number> = new Set([
  ResponseCode.TOPIC_NOT_EXIST,
  ResponseCode.SERVICE_NOT_AVAILABLE,
  ResponseCode.SYSTEM_ERROR,
  ResponseCode.SYSTEM_BUSY,
  ResponseCode.NO_PERMISSION,
  ResponseCode.NO_BUYER_ID,
  ResponseCode.NOT_IN_CURRENT_UNIT,
  ResponseCode.GO_AWAY,
])
