import type { FormatFeature } from '../../base/release.ts'
import { SPANNING_LEVEL } from './cluster.ts'
import type { EntryKind } from './entry.ts'

/** The format feature for a Kafka cluster of several broker groups. The group and the catalogue need its level. */
export const KAFKA_MEMBERSHIP: FormatFeature = { name: 'kafka-cluster', level: SPANNING_LEVEL }

export type KafkaClusterEntry = {
  /** The cluster id that Kafka clients get. It was taken from the first broker group. */
  readonly id: string
  /** The number for the next broker group that joins the Kafka cluster. */
  readonly nextNumber: number
}

/** The Kafka cluster. Has one entry, with the empty key, once a broker group has joined. */
export const KAFKA_CLUSTER: EntryKind<KafkaClusterEntry> = {
  name: 'kafka-cluster',
  read: (fields) => ({ id: fields.text('id'), nextNumber: fields.integer('nextNumber') }),
}

/** The numbers of the broker groups in a Kafka cluster are below this. */
export const KAFKA_GROUPS_MAX = 1024

/**
 * The broker groups that form one cluster for Kafka clients, by broker name. An entry counts only while its group is in
 * `GROUPS`. The number never changes, and makes node ids and producer ids unique. `lacksPort`: the last leader had no
 * Kafka port.
 */
export const KAFKA_GROUPS: EntryKind<{ readonly number: number; readonly lacksPort?: boolean }> = {
  name: 'kafka-group',
  read: (fields) => ({
    number: fields.integer('number'),
    ...(fields.has('lacksPort') && { lacksPort: fields.flag('lacksPort') }),
  }),
}
