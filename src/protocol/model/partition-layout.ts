/** The requested partitions of a topic, for clients that number its queues across all broker groups. */
export interface PartitionLayout {
  /** Number of partitions after the change. */
  readonly count: number
  /** The broker groups that the requesting protocol's clients can reach. */
  readonly groups: readonly string[]
  /** The broker group for each new partition. Default: the partitions are spread evenly. */
  readonly assigned?: readonly string[] | undefined
  /** Whether the topic stores Kafka batches unsplit by default. */
  readonly hasWholeBatches: boolean
  /** The settings of a topic that is created by its first use. Default: none. */
  readonly configs?: ReadonlyMap<string, string>
}
