import type { VhostLogin } from '../../../../access/vhost-login.ts'
import type { Endpoint } from '../../../../base/host.ts'
import type { Unacked } from '../../../../broker/queues/model/unacked-watch.ts'
import type { Table } from './table.ts'

/** A client's permission for RocketMQ and Kafka topics. */
export interface TopicRight {
  /** The user whose policies decide. Empty if there is none. */
  readonly topicUser: string
  /** `missing`: no policy allows or denies it. It logs nothing. */
  topicPermission(topic: string, action: 'Pub' | 'Sub'): 'allowed' | 'missing' | 'denied'
}

/** The client or tool that requests an operation. It owns the exclusive queues that it declares. */
export interface Actor {
  /** The user whose memory quota is charged for new definitions. */
  readonly user?: string
  /** Undefined for the broker itself. */
  readonly login?: VhostLogin
  /** @throws MqError noPermission if the actor may not use this RocketMQ or Kafka topic */
  checkTopic(topic: string, action: 'Pub' | 'Sub'): void
}

/** The broker itself, or an operator whose rights were checked. It may use any exclusive queue. */
export const OPERATOR: Actor = { checkTopic: () => undefined }

/** An open connection to a virtual host. Its statistics are computed only when they are listed. */
export interface VhostConnection extends Actor {
  facts(): ConnectionFacts
  channels(): Iterable<ChannelFacts>
  /** Closes the connection from the broker's side, for an operator or because its virtual host was deleted. */
  forceClose(reason: string): void
}

export interface ConnectionFacts {
  /** A unique name, such as `127.0.0.1:50000 -> 127.0.0.1:5672`. */
  readonly name: string
  readonly host: string
  readonly user: string
  readonly protocol: string
  readonly mechanism: string
  readonly remote: Endpoint
  readonly local: Endpoint
  readonly isTls: boolean
  readonly isBlocked: boolean
  readonly connectedMs: number
  readonly heartbeatSeconds: number
  readonly frameBytesMax: number
  readonly channelsMax: number
  readonly channelCount: number
  readonly clientProperties: Table
}

export interface ChannelFacts {
  readonly number: number
  readonly hasPublished?: boolean
  readonly mode: 'plain' | 'confirm' | 'transaction'
  readonly prefetch: number
  readonly globalPrefetch: number
  readonly unacked: number
  readonly unconfirmed: number
  readonly uncommitted: number
  readonly consumers: readonly ConsumerFacts[]
}

export interface ConsumerOptions {
  readonly isExclusive: boolean
  readonly needsAck: boolean
  /** The most unacknowledged messages of the consumer. 0: no limit. */
  readonly prefetch: number
  readonly arguments: Table
}

export interface ConsumerFacts extends ConsumerOptions {
  readonly tag: string
  readonly queue: string
  readonly isActive: boolean
  readonly unacked?: Unacked | undefined
}
