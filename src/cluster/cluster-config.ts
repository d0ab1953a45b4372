/** What a broker is in its group. */
export interface Role {
  readonly brokerRole: 'ASYNC_MASTER' | 'SYNC_MASTER' | 'SLAVE'
  readonly brokerId: number
}

/** The settings of replication (docs/reference/settings.md). They are read at each use. */
export interface ClusterSettings extends Role {
  readonly brokerClusterName: string
  readonly brokerName: string
  readonly namesrvAddr: string
  readonly storePathRootDir: string
  readonly mappedFileSizeCommitLog: number
  readonly bindAddress: string
  readonly listenPort: number
  readonly tlsEnable: boolean
  readonly aclEnable: boolean
  readonly authenticationEnabled: boolean
  readonly haSecret: string

  readonly catalogueGroup: string
  readonly machineName: string
  readonly machineZone: string
  readonly startWithoutCatalogue: boolean
  readonly takesTopics: boolean

  readonly haListenPort: number
  readonly haMasterAddress: string
  readonly haRocketmqPeers: string
  readonly haTransferBatchSize: number
  readonly inSyncReplicas: number
  readonly slaveTimeout: number
  readonly strictReplication: boolean
  readonly waitForAbsentReplicas: boolean

  readonly dLegerGroup: string
  readonly dLegerPeers: string
  readonly dLegerSelfId: string
  readonly preferredLeaderId: string
  readonly raftAckFrom: 'DISK' | 'PAGE_CACHE'
  readonly raftCopyBytesPerSecond: number
  readonly raftElectionTimeoutMs: number
  readonly raftLingerMs: number
}

/** The settings of a running process. */
export interface ClusterConfig {
  readonly values: ClusterSettings
  /** The role in the settings, which `changeRole` can have replaced. */
  readonly givenRole: Role
  changeRole(role: Role): void
  /** All changes at run time. A Raft group replicates them. */
  readonly stored: object
  /** Replaces `stored` with the leader's. */
  take(stored: object): void
  /** Called when `stored` has changed. */
  onStored: () => void
  /** Called before a requested change. It can refuse the change by an error. */
  onRequest: (values: Partial<ClusterSettings>) => void
}
