import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { FilterOptions, Qos } from './options.ts'
import type { Identity, SessionPermit } from './permit.ts'

/** The expiry interval of a session that never ends. */
export const NEVER_SECONDS = 0xffff_ffff

export interface Will {
  /** Has its own memory. */
  readonly message: QueueMessage
  readonly qos: Qos
  readonly isRetained: boolean
  readonly delaySeconds: number
}

export interface ConnectRequest extends Identity {
  readonly permit: SessionPermit
  /** Whether an earlier session of the client id ends. */
  readonly isCleanStart: boolean
  /** How long the session outlasts its connection. */
  readonly expirySeconds: number
  /** How many unacknowledged messages the client takes. */
  readonly receiveMax: number
  /** While this many of them have QoS 2, it takes none of QoS 1 either. Default: `receiveMax`. */
  readonly qos2Max?: number
  readonly will: Will | undefined
}

/** `unavailable`: the broker has lost its role, or could not store a change. `partlyRead`: see `TopicSpread`. */
export type CloseReason = 'takenOver' | 'operator' | 'unavailable' | 'partlyRead'

/** `normal` discards the will, and `lost` publishes it. After `shutdown`, the client has a grace period to return. */
export type EndCause = 'normal' | 'lost' | 'shutdown'

/** What the tools show of a connection. */
export interface LinkFacts {
  /** With the port. */
  readonly address: string
  /** Such as `MQTT 3.1.1`. */
  readonly protocol: string
  /** Such as `tcp`, `tls`, `ws` or `wss`. */
  readonly transport: string
  readonly keepAliveSeconds: number
}

/** The protocol's side of a connection. Its methods must not throw, and `send` must not call the client. */
export interface SessionLink {
  /** False while the socket is full. Call `SessionClient.resume` afterwards. */
  readonly isWritable: boolean
  /**
   * @param message valid only during the call
   * @param note see `noteOf`
   * @param packetId 0 at QoS 0
   * @param identifiers replace the subscription identifier of the note
   * @returns false if the client cannot take a packet of this size. The message is then dropped and counted
   */
  send(
    message: QueueMessage,
    note: number,
    packetId: number,
    isDuplicate: boolean,
    identifiers?: readonly number[],
  ): boolean
  /** PUBREL. @param isKnown false if the session has no such packet id */
  sendRelease(packetId: number, isKnown: boolean): void
  /** The client has ended already. */
  close(reason: CloseReason): void
  facts(): LinkFacts
}

/** `overLimit`: too many levels or retained messages. */
export type PublishResult = 'accepted' | 'noSubscribers' | 'denied' | 'invalid' | 'overLimit'

export type SubscribeResult = 'granted' | 'denied' | 'invalid' | 'overLimit'

/**
 * A connection's use of its session. Send each answer from CONNACK on after `QueueEngine.whenStored`. Calls after the
 * end change nothing; `publish` and `subscribe` then throw.
 */
export interface SessionClient {
  /** Whether the session existed before. */
  readonly isResumed: boolean
  /** Right after `publish`: the result of `Crossing.published`, whose `syncNeedOf` applies to the answer. */
  readonly outcome: number
  /** Lets messages flow. Call this after CONNACK, and whenever the link has become writable. */
  resume(): void
  /**
   * @param message its key is the topic name
   * @param packetId counts only at QoS 2, where a repetition is accepted without effect
   * @throws MqError busy (try the packet again soon), notWritable, messageIllegal. Nothing has changed then
   */
  publish(message: QueueMessage, qos: Qos, isRetained: boolean, packetId: number): PublishResult
  /** PUBREL. @returns whether the id was in use */
  release(packetId: number): boolean
  /** @param filter can begin with `$share/GROUP/`. Retained messages follow in a later turn than `whenStored` */
  subscribe(filter: string, options: FilterOptions): SubscribeResult
  /** @returns whether there was such a subscription */
  unsubscribe(filter: string): boolean
  /** PUBACK, or PUBREC with an error. */
  acknowledged(packetId: number): void
  /** PUBREC. */
  received(packetId: number): void
  /** PUBCOMP. */
  completed(packetId: number): void
  /** @param expirySeconds replaces that of the request, unless that was 0 */
  end(cause: EndCause, expirySeconds?: number): void
}
