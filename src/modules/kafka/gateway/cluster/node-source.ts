import type { KafkaNodes } from '../../../../protocol/model/kafka-nodes.ts'

export interface NodeList extends KafkaNodes {
  /** See `KafkaCluster.downIds`. */
  readonly downIds?: readonly number[]
}

/** Knows the brokers of this name, for one shape of replication. */
export interface NodeSource {
  /** Whether `list` still lacks brokers that are known to run. */
  readonly isIncomplete?: boolean
  list(): NodeList
  /** Called once per second, and more often while a client waits for a leader. */
  tick(): void
}
