/** The role of a broker in its group. Only `Broker.lead` changes it. */
export interface Role {
  /** Whether the broker copies another one, and stores no messages of clients. A Raft follower is a slave. */
  readonly isSlave: boolean
  readonly brokerId: number
}
