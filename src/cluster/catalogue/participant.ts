import type { UserDirectory } from '../../auth/user-directory.ts'
import type { Scope } from '../../base/scope.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Keeper } from '../../broker/tables/catalogue/keeper.ts'
import type { KeeperLink } from '../../broker/tables/catalogue/shared-changes.ts'
import type { Kind } from '../../protocol/catalogue/entry.ts'
import type { Overview } from '../../protocol/catalogue/overview.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { HandlerFamily } from '../../protocol/frame/request.ts'
import type { Clearance } from '../clearance.ts'
import type { Cluster } from '../cluster.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { GroupCalls } from './group-calls.ts'
import type { RemoteKeeper } from './remote-keeper.ts'
import type { SurveyParts } from './survey.ts'

/** The part that every opened broker has, also outside a catalogue. */
export interface Seat {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly directory: UserDirectory
  readonly settings: ClusterSettings
  /** See `ClusterConfig.stored`. */
  readonly storedSettings: object
  /** Closes when the broker begins to stop. */
  readonly scope: Scope
  readonly peers: SurveyParts
  /** Whether the main port is open, so that the keeper no longer counts this broker as down. */
  readonly isOpen: boolean
  readonly isLeader: boolean
  /** Whether the store has nothing of its own, and may join without a command. */
  readonly isBlank: boolean
  /** Whether the process served clients before it closed its port for a role change. */
  readonly wasCleared: boolean
  status(): CatalogueStatus
}

/** A broker as the services of the catalogue see it. */
export interface Participant {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly clearance: Clearance
  readonly seat: Seat
  readonly groups: GroupCalls
  /** Empty if it is unknown. */
  readonly keeperName: string
  /** Works on this broker's copy. */
  readonly keeper: Keeper
  readonly remote: RemoteKeeper
  readonly link: KeeperLink
  overview(): Promise<Overview>
  /**
   * Begins a catalogue with this group as its keeper, unless it is in one.
   * @param level see `ClusterEntry.level`
   * @throws MqError notLeader
   */
  found(level: number): Promise<void>
  /**
   * Records this group at a keeper, and copies the first page. The rest follows in the background.
   * @throws MqError notLeader; as `KeeperLink.commit`
   */
  join(keeperGroup: string): Promise<void>
}

/** Starts background work, which ends when the scope closes. */
type Service = (participant: Participant, scope: Scope) => void

/** What other features attach to a broker. */
export interface Extensions {
  /** Called once per joined broker, in any role. At a start, that is before it serves clients. */
  readonly whenJoined: readonly ((participant: Participant) => void)[]
  /** Run while a joined broker leads its group and serves clients. */
  readonly whileLeading: readonly Service[]
  /** Likewise, while its group is the keeper. */
  readonly whileKeeping: readonly Service[]
  /** For the requests of `catalogueRequests`, in any role. */
  readonly handlers: readonly ((participant: Participant) => HandlerFamily)[]
  /** The kinds without secrets, which tools may list. */
  readonly openKinds: readonly Kind<unknown>[]
}
