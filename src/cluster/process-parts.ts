import type { UserCopies } from '../auth/user-copies.ts'
import type { UserDirectory } from '../auth/user-directory.ts'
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
import type { Clearance } from './clearance.ts'
import type { ClientPorts } from './client-ports.ts'
import type { ClusterConfig } from './cluster-config.ts'
import type { RegistrationSettings } from './registration/broker-registration.ts'

/** What both replication modes get from their process. All of it outlasts a broker. */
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
  /** Where the broker reaches others. */
  readonly direct: DirectAddresses
  /** Undefined if the broker has no users, or if they are not copied. */
  readonly users: UserCopies | undefined
  readonly clearance: Clearance
  readonly directory: UserDirectory
  readonly leaders: LeaderHistory
}

/** Derives what a broker and its store need from the settings of the process. */
export interface BrokerSetup {
  /** Those of all protocols. */
  readonly features: readonly FeatureFactory[]
  readonly monitors?: Monitors
  readonly hasBucket?: boolean
  readonly files: FileCatalogue
  /**
   * @param port the one that the broker listens on
   * @throws MqError badSetting
   */
  advertised(port: number): Promise<Advertised>
  storeSettings(): StoreSettings
  brokerSettings(advertised: Advertised): BrokerSettings
  registration(broker: Broker): RegistrationSettings
  /** Called when a broker has opened its store. Changes of settings reach that broker from now on. */
  opened(broker: Broker): void
  /**
   * Calls `listen`, and adds the setting to change to its errors.
   * @throws MqError portTaken, badSetting
   */
  listenFor<Result>(
    use: { readonly what: string; readonly setting: 'haListenPort' | 'dLegerPeers' },
    at: Endpoint,
    listen: () => Promise<Result>,
  ): Promise<Result>
}

/** The address of a broker for clients. */
export interface Advertised extends Endpoint {
  /** IP address of `host`. Ids of messages contain it, and tools connect to it. */
  readonly ip: string
  /** See `BrokerSettings`. */
  readonly direct?: (Endpoint & { readonly ip: string }) | undefined
}
