import type { Endpoint } from '../../../../base/host.ts'
import type { Table } from './table.ts'

/** Who asks for an operation. The object owns the exclusive queues that it declares. */
export interface Actor {
  /** Who is charged for new definitions. */
  readonly user?: string
  /** @throws MqError noPermission if the actor may not use this topic of the other protocols */
  checkTopic(topic: string, action: 'Pub' | 'Sub'): void
}

/** The broker itself, or an operator whose rights were checked. It may use the exclusive queues of others. */
export const OPERATOR: Actor = { checkTopic: () => undefined }

/** An open connection of a gateway. Its facts are computed only when someone lists them. */
export interface HostConnection extends Actor {
  facts(): ConnectionFacts
  channels(): Iterable<ChannelFacts>
  /** Closes it for an operator, or because its virtual host was deleted. */
  force(reason: string): void
}

export interface ConnectionFacts {
  /** Unique, such as `127.0.0.1:50000 -> 127.0.0.1:5672`. */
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
  /** 0: no limit. */
  readonly prefetch: number
  readonly arguments: Table
}

export interface ConsumerFacts extends ConsumerOptions {
  readonly tag: string
  readonly queue: string
  readonly isActive: boolean
}
