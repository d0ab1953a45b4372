/** The queues of a topic for clients that count them over all groups, as partitions. */
export interface Layout {
  /** Partitions after the change. */
  readonly count: number
  /** The groups that these clients can reach. */
  readonly groups: readonly string[]
  /** A group for each new partition. Default: they are spread evenly. */
  readonly assigned?: readonly string[] | undefined
  /** See `Pin`. */
  readonly hasWholeBatches: boolean
  /** The settings of a topic that is created by its first use. Default: none. */
  readonly configs?: ReadonlyMap<string, string>
}
