import type { VhostAccounts } from '../../../../../auth/vhost-accounts.ts'
import type { Broker } from '../../../../../broker/broker.ts'
import type { Cluster } from '../../../../../cluster/cluster.ts'
import type { IgnoredRequestLog } from '../../../../contract/ignored.ts'

/** The broker parts that the management API and definitions imports change. */
export interface ManagementTarget {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly accounts: VhostAccounts
  readonly ignored: IgnoredRequestLog
}
