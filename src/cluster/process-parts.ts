import type { UserDirectory } from '../auth/user-directory.ts'
import type { UserReplication } from '../auth/user-replication.ts'
import type { FileCatalogue } from '../base/file-catalogue.ts'
import type { GroupClock } from '../base/group-clock.ts'
import type { Endpoint, Host } from '../base/host.ts'
import type { Turn } from '../base/turn.ts'
import type { Broker, FeatureFactory } from '../broker/broker.ts'
import type { Monitors } from '../broker/broker-parts.ts'
import type { BrokerSettings } from '../broker/broker-settings.ts'
import type { LeaderHistory } from '../broker/tables/audit/leader-history.ts'
import type { RequestSigner } from '../protocol/frame/signature.ts'
import type { DirectAddresses } from '../remoting/direct-addresses.ts'
import type { StoreSettings } from '../store/store-settings.ts'
import type { ConnectionBudget } from '../transport/connection-budget.ts'
import type { ServingClearance } from './clearance.ts'
import type { ClientPorts } from './client-ports.ts'
import type { ClusterConfig } from './cluster-config.ts'
import type { RegistrationSettings } from './registration/broker-registration.ts'

/** What master-slave and Raft replication get from their process. All of it survives a broker restart. */
export interface ProcessParts {
  readonly host: Host
  readonly groupClock: GroupClock
  readonly turn: Turn
  readonly processId: number
  readonly budget: ConnectionBudget
  readonly config: ClusterConfig
  readonly setup: BrokerSetup
  readonly ports: ClientPorts
  /** `host:port` of the NameServers that the broker registers with. */
  readonly namesrvAddrs: readonly string[]
  /** Signs the requests to NameServers and other brokers. */
  readonly signer: RequestSigner | undefined
  /** Addresses at which the broker reaches other servers. */
  readonly direct: DirectAddresses
  /** Replicates the users. Undefined if the broker has no users, or does not replicate them. */
  readonly users: UserReplication | undefined
  readonly clearance: ServingClearance
  readonly directory: UserDirectory
  readonly leaders: LeaderHistory
}

/** Derives what a broker and its store need from the settings of the process. */
export interface BrokerSetup {
  /** The broker features of all protocols. */
  readonly features: readonly FeatureFactory[]
  readonly monitors?: Monitors
  readonly hasBucket?: boolean
  readonly files: FileCatalogue
  /**
   * Returns the address that clients get.
   * @param port the port that the broker listens on
   * @throws MqError badSetting
   */
  advertised(port: number): Promise<AdvertisedAddress>
  storeSettings(): StoreSettings
  brokerSettings(advertised: AdvertisedAddress): BrokerSettings
  registration(broker: Broker): RegistrationSettings
  /** Called when a broker has opened its store. Changes of settings reach that broker from now on. */
  opened(broker: Broker): void
  /**
   * Calls `listen`, and extends its errors with the name of the setting to change.
   * @throws MqError portTaken, badSetting
   */
  listenFor<Result>(
    use: { readonly what: string; readonly setting: 'haListenPort' | 'dLegerPeers' },
    at: Endpoint,
    listen: () => Promise<Result>,
  ): Promise<Result>
}

/** The address of a broker for clients. */
export interface AdvertisedAddress extends Endpoint {
  /** IP address of `host`. Ids of messages contain it, and tools connect to it. */
  readonly ip: string
  /** The broker's internal address for other servers, if it differs from the one for clients. */
  readonly direct?: (Endpoint & { readonly ip: string }) | undefined
}
