import type { KafkaNodes } from '../../../../protocol/model/kafka-nodes.ts'

export interface NodeList extends KafkaNodes {
  /** The ids of the brokers that do not respond. `nodes` still lists them for a while. */
  readonly downIds?: readonly number[]
}

/** Lists the brokers of this broker group. Raft and master-slave replication each have an implementation. */
export interface NodeSource {
  /** Whether `list` still lacks brokers that are known to run. */
  readonly isIncomplete?: boolean
  list(): NodeList
  /** Called once per second, and more often while a client waits for a leader. */
  tick(): void
}
