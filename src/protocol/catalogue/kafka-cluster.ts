import type { Feature } from '../../base/release.ts'
import { SPANNING_LEVEL } from './cluster.ts'
import type { Kind } from './entry.ts'

/** Both the group and its catalogue need this level. */
export const KAFKA_MEMBERSHIP: Feature = { name: 'kafka-cluster', level: SPANNING_LEVEL }

export type KafkaClusterEntry = {
  /** What clients get as the cluster id. It was the first group's. */
  readonly id: string
  /** For the next group that enters. */
  readonly nextNumber: number
}

/** Has one entry, with the empty key, once a group has entered. */
export const KAFKA_CLUSTER: Kind<KafkaClusterEntry> = {
  name: 'kafka-cluster',
  read: (fields) => ({ id: fields.text('id'), nextNumber: fields.integer('nextNumber') }),
}

/** Numbers are below this. */
export const KAFKA_GROUPS_MAX = 1024

/**
 * The groups that are one cluster to Kafka clients, by broker name. An entry counts only while its group is in `GROUPS`.
 * The number never changes, and makes node ids and producer ids unique. `lacksPort` is about the last leader.
 */
export const KAFKA_GROUPS: Kind<{ readonly number: number; readonly lacksPort?: boolean }> = {
  name: 'kafka-group',
  read: (fields) => ({
    number: fields.integer('number'),
    ...(fields.has('lacksPort') && { lacksPort: fields.flag('lacksPort') }),
  }),
}
