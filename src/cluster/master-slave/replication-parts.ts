import type { UserReplication } from '../../auth/user-replication.ts'
import type { Host, Net } from '../../base/host.ts'
import { endpointOf, endpointText } from '../../base/written/address.ts'
import type { Broker } from '../../broker/broker.ts'
import { Epochs } from '../../replication/epochs.ts'
import type { ReplicaTables } from '../../replication/replica-tables.ts'
import type { ReplicationSettings } from '../../replication/replication-settings.ts'
import type { HaIdentity } from '../../replication/stream/handshake.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import { GroupTables } from '../replicas/group-tables.ts'
import { isLocalTrusted, isTrusted } from '../replicas/trust.ts'
import { PeerHosts } from './peer-hosts.ts'
import type { ReplicaGroupFile } from './replica-group-file.ts'

export interface ReplicationParts {
  readonly host: Host
  readonly config: ClusterSettings
  readonly store: MessageStore
  readonly broker: Broker
  readonly processId: number
  readonly note: ReplicaGroupFile
  /** Replicates the users. Undefined if the broker has no users, or does not replicate them. */
  readonly users: UserReplication | undefined
}

/** Builds the parts that both the master and the slave replication need. */
export function sharedParts({ broker, config, host, note, processId, store, users }: ReplicationParts): {
  readonly host: Host
  readonly store: MessageStore
  readonly epochs: Epochs
  readonly tables: ReplicaTables
  readonly plainNet: Net
  readonly self: HaIdentity
  readonly settings: ReplicationSettings
} {
  const { advertised, brokerClusterName: clusterName, brokerName } = broker.settings
  const { brokerId } = broker.role
  const rocketmqPeers = new PeerHosts(namesOfPeers(config), host)
  return {
    host,
    store,
    epochs: new Epochs(host.disk, config.storePathRootDir),
    tables: new GroupTables(broker.tableCopies, users),
    // RocketMQ brokers replicate without TLS.
    plainNet: config.tlsEnable ? host.net.secured({}) : host.net,
    self: {
      clusterName,
      brokerName,
      brokerId,
      processId,
      address: endpointText(advertised),
      replicaId: note.replicaIdAt({ address: endpointText(advertised), brokerId }),
      release: store.features.release,
    },
    settings: {
      secret: config.haSecret,
      isTrusted: (connection) => isTrusted(connection, config),
      isRocketmqAllowed: (peer) => isLocalTrusted(peer, config) || rocketmqPeers.has(peer),
    },
  }
}

/**
 * Hosts that may replicate without authentication. A slave without a secret may also follow the
 * master that its settings name, as in RocketMQ 4.
 */
function namesOfPeers({ brokerRole, haMasterAddress, haRocketmqPeers, haSecret }: ClusterSettings): string[] {
  const isMasterNamed = brokerRole === 'SLAVE' && haSecret === '' && haMasterAddress !== ''
  return [...haRocketmqPeers.split(/[,;\s]+/), ...(isMasterNamed ? [endpointOf(haMasterAddress).host] : [])]
}
