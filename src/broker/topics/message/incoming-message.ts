import type { Topic } from '../../tables/metadata/topic-table.ts'

/** A message from a gateway. Its parts are ranges of the gateway's buffers. One instance is reused for all messages. */
export class IncomingMessage {
  topic: Topic | undefined
  /** Destination queue. If negative, the broker chooses one. */
  queueId = 0
  /** Whether the message's priority must not change its queue. A static topic's other queues may have no readers. */
  isQueueFixed = false
  sysFlag = 0
  flag = 0
  bornTimestampMs = 0
  /** The producer's address: 4 or 16 bytes of IP address, then 4 bytes of port. */
  bornHost: Buffer = Buffer.alloc(8)
  reconsumeTimes = 0
  /**
   * For messages to a retry topic: number of retries after which the message becomes a dead letter;
   * undefined: the group's setting applies.
   */
  reconsumeTimesMax: number | undefined
  /** Whether the message is a half message that is now committed. */
  isCommitted = false
  /** Log offset of the half message. */
  preparedTransactionOffset = 0
  body: Buffer = Buffer.alloc(0)
  bodyAt = 0
  bodyEnd = 0

  get topicName(): string {
    return this.topic?.name ?? ''
  }
}
