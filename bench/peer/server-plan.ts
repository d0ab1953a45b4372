import type { Account } from './remoting.ts'
import type { ServerCommand, ServerProcesses } from './server-processes.ts'

/**
 * When a send is confirmed: after writing or after syncing to disk. Values of RocketMQ's setting
 * `flushDiskType`.
 */
export type FlushDiskType = 'ASYNC_FLUSH' | 'SYNC_FLUSH'

/** How to start one server of RocketMQ's protocol. Nothing runs yet. */
export interface ServerPlan {
  readonly label: string
  /** Description of the server for reports. */
  readonly about: string
  readonly processes: ServerProcesses
  readonly namesrvPort: number
  /** Port of the metrics page. Undefined if the server has none. */
  readonly httpPort?: number
  /** Set if the server requires users. */
  readonly admin?: Account
  /** Processes in the order of their start. The last one is the broker, the slave, or a member. */
  readonly commands: readonly [...ServerCommand[], ServerCommand]
}

/** Options of a server to be measured. */
export interface PlanOptions {
  /** Folder on the disk to measure. The server gets a subfolder. */
  readonly storeParent: string
  readonly flushDiskType: FlushDiskType
  /**
   * Adds a slave. Role of the master: as SYNC_MASTER it confirms a send when both have the message.
   * Default: there is no slave.
   */
  readonly masterRole?: MasterRole | undefined
  /** Whether the broker requires users and policies. Not with a slave. Default: false. */
  readonly hasUsers?: boolean
  /** Whether the server has a certificate. It still serves plain clients. Default: false. */
  readonly hasTls?: boolean
}

/** Values of RocketMQ's setting `brokerRole`. */
export type MasterRole = 'ASYNC_MASTER' | 'SYNC_MASTER'
