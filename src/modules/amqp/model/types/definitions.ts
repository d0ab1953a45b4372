import { DEFAULT_VHOST, QUEUE_TYPES, type VhostSettings } from '../../../../protocol/catalogue/vhosts.ts'
import type { Table } from './table.ts'

export { DEFAULT_VHOST, QUEUE_TYPES, type VhostSettings }

/** The exchange in the default virtual host that connects AMQP with MQTT and with RocketMQ and Kafka topics. */
export const TOPIC_EXCHANGE = 'amq.topic'

/** An exchange type that routes as its argument `x-delayed-type` says. The `VhostExtension` adds the delay. */
export const DELAYED_TYPE = 'x-delayed-message'

export type QueueType = (typeof QUEUE_TYPES)[number]

export interface QueueDefinition {
  /** The queue name. If it is empty in a declaration, the broker chooses one. */
  readonly name: string
  readonly isDurable: boolean
  readonly isExclusive: boolean
  readonly isAutoDelete: boolean
  readonly arguments: Table
}

export interface ExchangeDefinition {
  readonly name: string
  readonly type: string
  readonly isDurable: boolean
  readonly isAutoDelete: boolean
  readonly isInternal: boolean
  readonly arguments: Table
}

export type DestinationKind = 'queue' | 'exchange'

export interface Binding {
  readonly source: string
  readonly kind: DestinationKind
  readonly destination: string
  readonly key: string
  readonly arguments: Table
}

export interface Policy {
  readonly name: string
  readonly pattern: string
  /** What the policy can match: `all`, `exchanges`, `queues`, `classic_queues`, `quorum_queues` or `streams`. */
  readonly applyTo: string
  readonly priority: number
  readonly definition: Table
}

/** The policies that apply to a queue or an exchange, and their merged definition. */
export interface AppliedPolicies {
  readonly policy: string | undefined
  readonly operatorPolicy: string | undefined
  readonly definition: Table
}
