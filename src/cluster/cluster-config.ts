/** A broker's role and id in its master-slave group. */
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
  /** The role in the settings. `changeRole` may have replaced it since. */
  readonly givenRole: Role
  changeRole(role: Role): void
  /** All settings that were changed at run time. A Raft group replicates them. */
  readonly stored: object
  /** Replaces the settings that were changed at run time with those of the Raft leader. */
  replaceStored(stored: object): void
  /** Called when the settings that were changed at run time (`stored`) have changed. */
  onStored: () => void
  /** Called before a requested settings change. Throw to refuse the change. */
  onRequest: (values: Partial<ClusterSettings>) => void
}
