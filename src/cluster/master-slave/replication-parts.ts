import type { UserCopies } from '../../auth/user-copies.ts'
import type { Connection, Host, Net } from '../../base/host.ts'
import { endpointOf, endpointText, isLoopback } from '../../base/written/address.ts'
import type { Broker } from '../../broker/broker.ts'
import type { ReplicaStatus, ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { Epochs, lastWritten } from '../../replication/epochs.ts'
import type { ReplicaTables } from '../../replication/replica-tables.ts'
import type { ReplicationSettings } from '../../replication/replication-settings.ts'
import type { Member } from '../../replication/stream/handshake.ts'
import type { Config } from '../../server/config/settings.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { GroupTables } from '../replicas/group-tables.ts'
import type { GroupNote } from './group-note.ts'
import { PeerHosts } from './peer-hosts.ts'

export interface ReplicationParts {
  readonly host: Host
  readonly config: Config
  readonly store: MessageStore
  readonly broker: Broker
  readonly processId: number
  readonly note: GroupNote
  /** Undefined if the broker has no users, or if they are not copied. */
  readonly users: UserCopies | undefined
}

/** What both roles have in common. */
export function sharedParts({ broker, config, host, processId, store, users }: ReplicationParts): {
  readonly host: Host
  readonly store: MessageStore
  readonly epochs: Epochs
  readonly tables: ReplicaTables
  readonly plainNet: Net
  readonly self: Member
  readonly settings: ReplicationSettings
} {
  const { advertised, brokerClusterName: clusterName, brokerId, brokerName } = broker.settings
  const rocketmqPeers = new PeerHosts(namesOfPeers(config), host)
  return {
    host,
    store,
    epochs: new Epochs(host.disk, config.storePathRootDir),
    tables: new GroupTables(broker.tableCopies, users),
    // RocketMQ brokers have no TLS between them
    plainNet: config.tlsEnable ? host.net.secured({}) : host.net,
    self: {
      clusterName,
      brokerName,
      brokerId,
      processId,
      address: endpointText(advertised),
      release: store.features.release,
    },
    settings: {
      secret: config.haSecret,
      isTrusted: (connection) => isTrusted(connection, config),
      isPlainAllowed: (peer) => isLocalTrusted(peer, config) || rocketmqPeers.has(peer),
    },
  }
}

type AuthSettings = Pick<Config, 'aclEnable' | 'authenticationEnabled'>

/**
 * Whether the other broker is known without haSecret: it runs on this machine, or has sent a
 * certificate that was verified.
 */
export function isTrusted(
  { isVerified, remote }: Pick<Connection, 'isVerified' | 'remote'>,
  config: AuthSettings,
): boolean {
  return isLocalTrusted(remote.host, config) || isVerified === true
}

/**
 * If clients must authenticate, other programs on this machine must not get all messages here
 * without it.
 */
function isLocalTrusted(host: string, { aclEnable, authenticationEnabled }: AuthSettings): boolean {
  return isLoopback(host) && !aclEnable && !authenticationEnabled
}

/**
 * Hosts that may replicate without authentication. A slave without a secret may also follow the
 * master that its settings name, as in RocketMQ 4.
 */
function namesOfPeers({ brokerRole, haMasterAddress, haRocketmqPeers, haSecret }: Config): string[] {
  const isMasterNamed = brokerRole === 'SLAVE' && haSecret === '' && haMasterAddress !== ''
  return [...haRocketmqPeers.split(/[,;\s]+/), ...(isMasterNamed ? [endpointOf(haMasterAddress).host] : [])]
}

/** Maximum number of epochs in a report. */
const EPOCHS_REPORTED = 100

/** What this broker reports of its log. */
export function epochStatus(
  { list }: Epochs,
  { storedEnd }: MessageStore,
): Pick<ReplicationStatus, 'epochs' | 'lastWritten'> {
  return {
    epochs: list.slice(-EPOCHS_REPORTED).map(({ id }) => id),
    lastWritten: lastWritten(list, storedEnd)?.id,
  }
}

/** What this broker reports of itself. */
export function ownStatus(
  { settings }: Broker,
  processId: number,
  store: MessageStore,
): Pick<
  ReplicaStatus,
  'address' | 'brokerId' | 'processId' | 'logEnd' | 'isInSync' | 'release' | 'features'
> {
  const { advertised, brokerId } = settings
  return {
    address: endpointText(advertised),
    brokerId,
    processId,
    logEnd: store.storedEnd,
    isInSync: true,
    release: store.features.release,
    features: store.features.state,
  }
}
