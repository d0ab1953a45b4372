import type { UserDirectory } from '../../auth/user-directory.ts'
import type { Scope } from '../../base/scope.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CatalogueServer } from '../../broker/tables/catalogue/catalogue-server.ts'
import type { KeeperLink } from '../../broker/tables/catalogue/shared-changes.ts'
import type { EntryKind } from '../../protocol/catalogue/entry.ts'
import type { CatalogueOverview } from '../../protocol/catalogue/overview.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { HandlersByCode } from '../../protocol/frame/request.ts'
import type { ServingClearance } from '../clearance.ts'
import type { Cluster } from '../cluster.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { GroupCalls } from './group-calls.ts'
import type { RemoteKeeper } from './remote-keeper.ts'
import type { SurveyParts } from './survey.ts'

/** A broker's state with regard to the catalogue. Every opened broker has one, even outside a catalogue. */
export interface Membership {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly directory: UserDirectory
  readonly settings: ClusterSettings
  /** The settings that were changed at run time (`ClusterConfig.stored`). */
  readonly storedSettings: object
  /** Closes when the broker begins to stop. */
  readonly scope: Scope
  readonly peers: SurveyParts
  /** Whether the main port is open, so that the catalogue keeper no longer counts this broker as down. */
  readonly isOpen: boolean
  readonly isLeader: boolean
  /** Whether the store is empty, so that the broker may join a catalogue without an operator's command. */
  readonly isBlank: boolean
  /** Whether the process served clients before it closed its port for a role change. */
  readonly wasCleared: boolean
  status(): CatalogueStatus
}

/** What the catalogue's background services can use of a broker. */
export interface CatalogueParticipant {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly clearance: ServingClearance
  readonly membership: Membership
  readonly groups: GroupCalls
  /** Name of the group that keeps the catalogue. Empty if unknown. */
  readonly keeperName: string
  /** The catalogue keeper's operations, carried out on this broker's own copy of the catalogue. */
  readonly keeper: CatalogueServer
  readonly remote: RemoteKeeper
  readonly link: KeeperLink
  overview(): Promise<CatalogueOverview>
  /**
   * Founds a catalogue with this group as its keeper, unless the group is in one.
   * @param level the feature level needed to follow the catalogue
   * @throws MqError notLeader
   */
  found(level: number): Promise<void>
  /**
   * Registers this group with the catalogue keeper and copies the first page. The rest follows in the background.
   * @throws MqError notLeader; as `KeeperLink.commit`
   */
  join(keeperGroup: string): Promise<void>
}

/** Starts background work, which ends when the scope closes. */
type CatalogueService = (participant: CatalogueParticipant, scope: Scope) => void

/** Hooks with which other features attach to a broker in a catalogue. */
export interface CatalogueExtensions {
  /** Called once when a broker has joined, in any role. At startup, that is before it serves clients. */
  readonly whenJoined: readonly ((participant: CatalogueParticipant) => void)[]
  /** Services that run while a joined broker leads its group and serves clients. */
  readonly whileLeading: readonly CatalogueService[]
  /** Services that run while the broker leads and serves, and its group is the catalogue keeper. */
  readonly whileKeeping: readonly CatalogueService[]
  /** Handlers for the requests in `catalogueRequests`, active in any role. */
  readonly handlers: readonly ((participant: CatalogueParticipant) => HandlersByCode)[]
  /** The kinds of catalogue entries that have no secrets, so that tools may list them. */
  readonly openKinds: readonly EntryKind<unknown>[]
}
