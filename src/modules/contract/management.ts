import type { AccessControl } from '../../access/access-control.ts'
import type { Caller, CallerSource } from '../../access/caller.ts'
import type { AccountAdmin } from '../../auth/account-admin.ts'
import type { Action } from '../../auth/policy.ts'
import type { Verdict } from '../../auth/principal.ts'
import type { AdminCall } from '../../auth/requests/admin-call.ts'
import type { Resource } from '../../auth/resource.ts'
import type { VhostAccounts } from '../../auth/vhost-accounts.ts'
import type { Connection, Endpoint } from '../../base/host.ts'
import type { Peer } from '../../base/peer.ts'
import type { ProcessUsage } from '../../base/process-usage.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LeaderHistory } from '../../broker/tables/audit/leader-history.ts'
import type { PeerTrust } from '../../cluster/catalogue/peer-trust.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { HandlersByCode, Request } from '../../protocol/frame/request.ts'
import type { DataVersion } from '../../protocol/model/data-version.ts'
import type { DestinationName } from '../../protocol/model/destinations.ts'

/** The server's settings, accounts and state that admin tools read and change. */
export interface Management {
  readonly config: BrokerConfigPort
  /** Manages user accounts. Undefined unless `authenticationEnabled` is set. */
  readonly accounts: AccountAdmin | undefined
  readonly hostAccounts: VhostAccounts
  readonly usage: ProcessUsage
  /** The admin requests of all modules. */
  readonly requests: readonly AdminRequests[]
  readonly leaders: LeaderHistory
  /** Key with which the dashboard authenticates the user addresses that it reports to servers. */
  readonly originKey: string | undefined
  /** Whether the audit log may contain the value of a setting. */
  readonly showsSetting: (name: string) => boolean
  /** Returns the fields that the process and all protocols add to the broker's runtime information. */
  facts(): Readonly<Record<string, string>>
  /** Returns the names of the enabled protocols. */
  protocols(): readonly string[]
  /** Returns the open ports, by the name of their protocol. */
  endpoints(): ReadonlyMap<string, Endpoint>
  /** Accepts a client connection that another broker has forwarded. */
  acceptRelayed(connection: Connection, protocol: string | undefined): void
  /** Returns the operator's certificate for clients, as PEM text. */
  certificate(): string | undefined
  /** Returns the handlers for requests that manage users, permissions and accounts. */
  accountHandlers(broker: Broker): readonly HandlersByCode[]
}

/** Reads and changes a running broker's settings. The server provides it, with an allow-list of typed settings. */
export interface BrokerConfigPort {
  /** Version of the settings; increases with every change. */
  readonly version: DataVersion
  /** Names of the settings that can change at run time. If omitted, the response does not list them. */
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
  /** How servers on different machines trust each other when clients need no user. Undefined if there are users. */
  readonly trust?: PeerTrust | undefined
}

/** A module's admin requests on the broker's main port. `calls` has their permission and audit rules. */
export interface AdminRequests {
  readonly calls: readonly AdminCall[]
  /** Creates the request handlers for one broker, usually with `jsonHandlers`. */
  handlers(parts: AdminParts): HandlersByCode
  /** Answers `acl test` as the module's gateways would decide. Undefined for a resource type of another module. */
  verdict?(parts: AdminParts, test: PermissionTest): Verdict | undefined
  /** Returns which of the module's destinations and clients the sender may see in the reports of the core. */
  visibility?(parts: AdminParts, request: Request): Visibility
}

export interface PermissionTest {
  /** A user's name, or the key of a login with a token. */
  readonly loginKey: string
  readonly resource: Resource
  readonly action: Action
  readonly ip: string
}

/** What the sender of a request may see. A module's methods return false for all that belongs to other modules. */
export interface Visibility {
  sees(name: DestinationName): boolean
  /** Like `sees`, for a name from the past, such as that of an alert. Default: `sees`. */
  seesFormer?(name: DestinationName): boolean
  /** Whether the sender may see which clients a user has, and what they use. */
  seesClientsOf?(user: string): boolean
}

export const NOTHING_VISIBLE: Visibility = { sees: () => false }

/** Dependencies of the handlers of admin requests. */
export interface AdminParts {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly access: AccessControl
  readonly management: Management
  /** Identifies the sender of a request, whose signature has already been verified. */
  readonly senders: {
    callerOf(request: Request): Caller
    sourceOf(request: Request): CallerSource
  }
}
