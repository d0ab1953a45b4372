import type { HostAccounts } from '../../../../../auth/host-accounts.ts'
import type { Broker } from '../../../../../broker/broker.ts'
import type { Cluster } from '../../../../../cluster/cluster.ts'
import type { IgnoredLog } from '../../../../contract/ignored.ts'

/** What the API and imports change. */
export interface Target {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly accounts: HostAccounts
  readonly ignored: IgnoredLog
}
