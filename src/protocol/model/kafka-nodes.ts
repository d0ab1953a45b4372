import type { Endpoint } from '../../base/host.ts'

/** The address that Kafka clients get for a broker. */
export interface KafkaAddress extends Endpoint {
  /** The address given to clients that connect to the second port, `kafkaDirectPort`. Omitted without that port. */
  readonly direct?: Endpoint
}

/** A broker, as Kafka clients know it. */
export interface KafkaNode extends KafkaAddress {
  readonly id: number
  /** Whether the broker has all confirmed messages. */
  readonly isInSync: boolean
}

/** The brokers of one broker group, as one of them lists them for Kafka clients. */
export interface KafkaNodes {
  /** The running brokers with a Kafka port, as far as this broker knows. */
  readonly nodes: readonly KafkaNode[]
  /** The id of this broker. */
  readonly ownId: number
  /** The master or leader; -1 if none is known. */
  readonly leaderId: number
}

/** The empty node list of a broker that serves no Kafka clients. */
export const NO_KAFKA_NODES: KafkaNodes = { nodes: [], ownId: -1, leaderId: -1 }
