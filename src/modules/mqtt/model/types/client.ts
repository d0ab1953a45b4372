import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { FilterOptions, Qos } from './options.ts'
import type { ClientIdentity, SessionPermit } from './permit.ts'

/** The expiry interval of a session that never ends. */
export const NO_EXPIRY_SECONDS = 0xffff_ffff

export interface Will {
  /** The will's message. It owns its buffers. */
  readonly message: QueueMessage
  readonly qos: Qos
  readonly isRetained: boolean
  readonly delaySeconds: number
}

export interface ConnectRequest extends ClientIdentity {
  readonly permit: SessionPermit
  /** Whether to discard an existing session with this client id. */
  readonly isCleanStart: boolean
  /** How long the session outlasts its connection. */
  readonly expirySeconds: number
  /** How many unacknowledged messages the client accepts. */
  readonly receiveMax: number
  /** The limit for QoS 2 messages in flight. At the limit, QoS 1 messages wait too. Default: `receiveMax`. */
  readonly qos2Max?: number
  readonly will: Will | undefined
}

/** Why the broker disconnects. `unavailable`: role lost, store failed. `partlyRead`: a filter misses remote queues. */
export type CloseReason = 'takenOver' | 'operator' | 'unavailable' | 'partlyRead'

/** How a connection ended. `normal` discards the will, `lost` publishes it, and `shutdown` allows a grace period. */
export type EndCause = 'normal' | 'lost' | 'shutdown'

/** The details of a connection that the admin tools show. */
export interface ConnectionDetails {
  /** The client's address, including the port. */
  readonly address: string
  /** The protocol version, such as `MQTT 3.1.1`. */
  readonly protocol: string
  /** Such as `tcp`, `tls`, `ws` or `wss`. */
  readonly transport: string
  readonly keepAliveSeconds: number
}

/** A connection, as its session sees it. Its methods must not throw, and `send` must not call `SessionClient`. */
export interface SessionLink {
  /** False while the socket is full. Call `SessionClient.resume` when it is writable again. */
  readonly isWritable: boolean
  /**
   * Sends a PUBLISH.
   * @param message valid only during the call
   * @param note the flags from `packDeliveryFlags`
   * @param packetId 0 at QoS 0
   * @param identifiers replace the subscription identifier in the flags
   * @returns false if the packet is too large for the client. The message is then dropped and counted
   */
  send(
    message: QueueMessage,
    note: number,
    packetId: number,
    isDuplicate: boolean,
    identifiers?: readonly number[],
  ): boolean
  /** Sends PUBREL. @param isKnown false if the session has no such packet id */
  sendRelease(packetId: number, isKnown: boolean): void
  /** Closes the connection. Its `SessionClient` has ended already. */
  close(reason: CloseReason): void
  facts(): ConnectionDetails
}

/** The result of an MQTT publish. `overLimit`: too many topic levels or retained messages. */
export type PublishResult = 'accepted' | 'noSubscribers' | 'denied' | 'invalid' | 'overLimit'

export type SubscribeResult = 'granted' | 'denied' | 'invalid' | 'overLimit'

/**
 * A session, as its connection sees it. Send CONNACK and each later reply only after `QueueEngine.whenStored`. Calls
 * after `end` change nothing; `publish` and `subscribe` then throw.
 */
export interface SessionClient {
  /** Whether the session existed before. */
  readonly isResumed: boolean
  /** The flags from bridging the last published message. They decide whether its ack waits for a disk sync. */
  readonly outcome: number
  /** Starts or resumes deliveries. Call it after CONNACK, and whenever the connection has become writable. */
  resume(): void
  /**
   * Handles PUBLISH.
   * @param message its key is the topic name
   * @param packetId only used at QoS 2, where a duplicate is accepted without effect
   * @throws MqError busy (retry the packet soon), notWritable, messageIllegal. Nothing has changed then
   */
  publish(message: QueueMessage, qos: Qos, isRetained: boolean, packetId: number): PublishResult
  /** Handles PUBREL. @returns whether the packet id was in use */
  release(packetId: number): boolean
  /** Adds a subscription, also a shared one (`$share/`). Retained messages follow after it is stored. */
  subscribe(filter: string, options: FilterOptions): SubscribeResult
  /** Removes a subscription. @returns whether it existed */
  unsubscribe(filter: string): boolean
  /** Handles PUBACK, or a PUBREC with an error code. */
  acknowledged(packetId: number): void
  /** Handles PUBREC. */
  received(packetId: number): void
  /** Handles PUBCOMP. */
  completed(packetId: number): void
  /** Ends the connection's use of the session. @param expirySeconds a new session expiry, ignored if CONNECT's was 0 */
  end(cause: EndCause, expirySeconds?: number): void
}
