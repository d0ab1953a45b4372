import type { MessageExt } from '../../../protocol/message/message-codec.ts'

/**
 * Tools' requests to a pop-only client of another protocol. They reject with MqError timeout, connectionLost, refused.
 */
export interface PoppingClient {
  /** Returns the stack traces of the client's threads. */
  stackTrace(): Promise<string>
  /**
   * Lets the client's listener consume a test message, without an effect on its group.
   * @returns whether the listener has succeeded
   */
  verify(message: MessageExt): Promise<boolean>
}

/**
 * Sends requests and notifications from the broker to a client. Each heartbeat provides one,
 * implemented by the gateway in the protocol of the client.
 */
export interface ClientChannel {
  /** Name of the protocol in metrics. `remoting` is RocketMQ's. */
  readonly protocol: string
  /** Set if the client pops, and never divides queues with the other members of its group. */
  readonly popper?: PoppingClient
  /** Notifies the client that members have joined or left its consumer group, so that it must rebalance. */
  groupChanged(group: string): void
  /**
   * Requests from a producer the state of a message's transaction.
   * @param message the newest copy of the half message, with its original topic and queue; the body
   *   is valid only in this turn
   */
  checkTransaction(message: MessageExt): void
  /** Whether the client's user may send to a topic. Only then does it get transaction checks for it. Default: true. */
  mayProduce?(topic: string): boolean
  /**
   * Asks a consumer for its state. Missing if its protocol has no such request.
   * @returns the body for `decodeConsumerRunningInfo`; undefined if the client has refused
   * @throws MqError timeout, connectionLost
   */
  runningInfo?(group: string, clientId: string, timeoutMs: number): Promise<Buffer | undefined>
  /** Closes the connection, because the client has sent no heartbeat for too long. */
  close(): void
}
