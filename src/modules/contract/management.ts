import type { AccessControl } from '../../access/access-control.ts'
import type { Caller, CallerSource } from '../../access/caller.ts'
import type { AccountAdmin } from '../../auth/account-admin.ts'
import type { HostAccounts } from '../../auth/host-accounts.ts'
import type { AdminCall } from '../../auth/requests/admin-call.ts'
import type { Connection, Endpoint } from '../../base/host.ts'
import type { Peer } from '../../base/peer.ts'
import type { ProcessUsage } from '../../base/process-usage.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LeaderHistory } from '../../broker/tables/audit/leader-history.ts'
import type { PeerTrust } from '../../cluster/catalogue/peer-trust.ts'
import type { HandlerFamily, Request } from '../../protocol/frame/request.ts'
import type { DataVersion } from '../../protocol/model/data-version.ts'

/** The parts of a server that tools read and change. */
export interface Management {
  readonly config: BrokerConfigPort
  /** Undefined without `authenticationEnabled`. */
  readonly accounts: AccountAdmin | undefined
  readonly hostAccounts: HostAccounts
  readonly usage: ProcessUsage
  /** Those of all modules. */
  readonly requests: readonly AdminRequests[]
  readonly leaders: LeaderHistory
  /** With it, the dashboard proves the addresses of its users. */
  readonly originKey: string | undefined
  /** Whether the audit log may contain the value of a setting. */
  readonly showsSetting: (name: string) => boolean
  /** Returns the fields of the runtime information that the process and all protocols add. */
  facts(): Readonly<Record<string, string>>
  /** Returns the names of the protocols that are not off. */
  protocols(): readonly string[]
  /** Returns the open ports, by the name of their protocol. */
  endpoints(): ReadonlyMap<string, Endpoint>
  /** See `ClientPorts.acceptRelayed`. */
  acceptRelayed(connection: Connection, protocol: string | undefined): void
  /** Returns the operator's certificate for clients, as PEM text. */
  certificate(): string | undefined
  /** Returns the handlers for requests that manage users, permissions and accounts. */
  accountHandlers(broker: Broker): readonly HandlerFamily[]
}

/**
 * Configuration of a running broker, provided by its server (R24: an allow-list of typed settings).
 */
export interface BrokerConfigPort {
  /** Changes with every change of a setting. */
  readonly version: DataVersion
  /** Settings that can change while the broker runs. Default: the response does not list them. */
  readonly dynamicNames?: readonly string[]
  /** Returns all settings by name, without secrets. */
  properties(): Record<string, string>
  /**
   * Changes all settings, or none if one is invalid.
   * @returns the names that have no effect
   * @throws MqError badSetting if a setting is out of bounds, noPermission if it can
   *   only be set at the start
   */
  change(texts: ReadonlyMap<string, string>): readonly string[]
  /** @throws MqError badSetting if `change` would refuse this value of `quotas` */
  checkQuotas(text: string): void
  /** Whether this client may change settings. */
  mayChange(peer: Peer): boolean
  /** Undefined with users. */
  readonly trust?: PeerTrust | undefined
}

/** The admin requests of a module. They arrive at the main port of a broker, which applies their declarations first. */
export interface AdminRequests {
  readonly calls: readonly AdminCall[]
  /** Called for each broker. See `jsonHandlers`. */
  handlers(parts: AdminParts): HandlerFamily
  /** Returns which queues of virtual hosts the sender may see in the reports of others. At most one module has it. */
  visibleQueues?(parts: AdminParts, request: Request): VisibleQueues
}

export interface VisibleQueues {
  sees(vhost: string, queue: string): boolean
  /** Like `sees`, for a queue that may be gone with its virtual host. */
  seesPast(vhost: string, queue: string): boolean
}

/** What the handlers of admin requests get. */
export interface AdminParts {
  readonly broker: Broker
  readonly access: AccessControl
  readonly management: Management
  /** The signature of each request has been checked. */
  readonly senders: {
    callerOf(request: Request): Caller
    sourceOf(request: Request): CallerSource
  }
}
