import type { MessageExt } from '../../../protocol/message/message-codec.ts'

/** What tools can ask a client of another protocol. Both reject with MqError timeout, connectionLost, refused. */
export interface PoppingClient {
  /** Returns the stacks of its threads. */
  stackTrace(): Promise<string>
  /**
   * Lets its listener consume a message, without an effect on its group.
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
  /**
   * Notifies the client that members have joined or left its consumer group, so that it must
   * rebalance.
   */
  groupChanged(group: string): void
  /**
   * Requests from a producer the state of a message's transaction.
   * @param message the newest copy of the half message, with its original topic and queue; the body
   *   is valid only in this turn
   */
  checkTransaction(message: MessageExt): void
  /** Whether its user may send to a topic now. Only then does it get the topic's checks. Default: true. */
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
