/** The role of a broker in its broker group. It changes only when the broker becomes the leader. */
export interface Role {
  /** Whether the broker replicates another one, and accepts no client messages. A Raft follower is a slave. */
  readonly isSlave: boolean
  readonly brokerId: number
}
