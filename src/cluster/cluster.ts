import type { Turn } from '../base/turn.ts'
import type { Broker } from '../broker/broker.ts'
import type { BrokerFeature } from '../broker/tables/lifecycle/broker-feature.ts'
import type { RoleChanges } from '../broker/topics/replication/role-changes.ts'
import type { RecoverGroupRequest } from '../protocol/body/recover-group-request.ts'
import type { Handler } from '../protocol/frame/request.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import type { RequestSigner } from '../protocol/frame/signature.ts'
import type { DirectAddresses } from '../remoting/direct-addresses.ts'
import { RemotingClient } from '../remoting/remoting-client.ts'
import { RequestDispatcher } from '../remoting/request-dispatcher.ts'
import type { GroupCalls } from './catalogue/group-calls.ts'
import { ServingClearance } from './clearance.ts'
import type { ClientRelay } from './client-relay.ts'
import { type ClusterNode, replicaNodesOf } from './cluster-node.ts'
import { PeerCalls } from './peer-calls.ts'
import { PlacementCache } from './placements.ts'
import type { RegistrationSettings } from './registration/broker-registration.ts'
import { Registration } from './registration/registration.ts'

/**
 * How long a silent connection stays open after it is replaced. A NameServer drops a broker's routes when its
 * connection closes, so a paused one must first get the registration on the new connection.
 */
const SILENT_KEPT_MS = 30_000

/** Raft group changes that an operator requests from the leader. They throw MqError refused or busy. */
export interface MemberChanges {
  /** Begins to hand the leadership to a member. */
  transfer(name: string): void
  /** Returns the names in `preferredLeaderId`. `transfer` refuses to override them. */
  preferredLeaders(): readonly string[]
  /** Stops treating this member as a preferred leader, because it is about to be removed. */
  renouncePreference(): void
  remove(name: string): void
  /** Begins to recover the group from this member's store. Unlike the other changes, it needs no leader. */
  recover(order: RecoverGroupRequest): void
  /** Makes a diverged member copy the group's data again. @returns notes for the operator */
  rebuild(): string[]
}

/** A Raft group, as one of its members sees it. */
export interface RaftMembership extends MemberChanges {
  nodes(): readonly ClusterNode[]
}

/** A broker feature that needs to know which brokers have a topic. */
export interface PlacementFeature extends BrokerFeature {
  /** Called once if the broker has NameServers, before it registers. */
  hasNameServers?(placements: PlacementCache): void
}

interface ClusterParts {
  readonly turn: Turn
  /** Signs the requests to NameServers and other brokers. */
  readonly signer?: RequestSigner | undefined
  /** Addresses at which this broker reaches others. Default: those that clients get. */
  readonly direct?: DirectAddresses
  /** Settings for registering with the NameServers. Default: the broker does not register. */
  readonly registration?: RegistrationSettings
  /** This broker's Raft group. Default: it is in none. */
  readonly membership?: RaftMembership
  /** Whether the catalogue allows the broker to serve clients. Default: it does. */
  readonly clearance?: ServingClearance
  readonly slavesAtStart?: readonly string[]
}

/** One broker's view of the other brokers and the NameServers, from opening its store to closing it. */
export class Cluster {
  readonly placements: PlacementCache
  readonly calls: PeerCalls
  readonly registration: Registration
  readonly namesrvAddrs: readonly string[]
  /** Sends RocketMQ's requests to other servers. The gateways of other protocols use `calls` instead. */
  readonly client: RemotingClient
  /** `host:port` of the slaves that ran when this master started. They connect only after its first clients. */
  readonly slavesAtStart: readonly string[]
  /** Changes between master and slave. Set before the gateways are created; undefined in a Raft group. */
  roleChanges: RoleChanges | undefined
  /** Relays clients to other groups. Set while this broker leads a group in a catalogue. */
  relay: ClientRelay | undefined
  readonly clearance: ServingClearance
  /** Calls the leaders of other broker groups. Undefined outside a catalogue. */
  groups: GroupCalls | undefined
  /** Handles the requests of the catalogue. */
  catalogueHandler: Handler = () => ({ code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED })
  /** Handles TERN_CALL_GROUP, with which a protocol calls the leaders of other groups. */
  groupCallHandler: Handler = this.catalogueHandler
  readonly #broker: Broker
  readonly #raftMembership: RaftMembership | undefined

  constructor(
    broker: Broker,
    {
      clearance = new ServingClearance(),
      direct,
      membership,
      registration,
      signer,
      slavesAtStart = [],
      turn,
    }: ClusterParts,
  ) {
    const { clock, log, net } = broker.host
    this.#broker = broker
    this.clearance = clearance
    this.#raftMembership = membership
    this.slavesAtStart = slavesAtStart
    const dispatcher = new RequestDispatcher(log)
    this.client = new RemotingClient({
      ...{ clock, net, log, turn, dispatcher, signer, direct },
      onClosed: (address) => this.registration.connectionClosed(address),
      silentKeptMs: SILENT_KEPT_MS,
      // Recheck the registration: a late request on the closed connection may have overwritten the newer one.
      onSilentClosed: (address) => this.registration.checkSoon(address),
    })
    this.registration = new Registration(broker, this.client, registration, clearance)
    dispatcher.add(this.registration.claim.handlers())
    this.namesrvAddrs = registration?.namesrvAddrs ?? []
    this.placements = new PlacementCache(broker.host, this.client, this.namesrvAddrs)
    const features: readonly PlacementFeature[] = this.namesrvAddrs.length > 0 ? broker.features : []
    for (const feature of features) feature.hasNameServers?.(this.placements)
    this.calls = new PeerCalls(clock, this.client)
  }

  /**
   * Only a leader may accept changes. A master that waits for its name is a follower: the NameServers hide it from
   * RocketMQ clients, but other clients connect without a NameServer.
   */
  get role(): 'leader' | 'follower' {
    return this.#broker.role.isSlave || this.#nameHolder !== undefined ? 'follower' : 'leader'
  }

  /** `host:port` to which a follower forwards calls. Empty if no leader is known. */
  get leaderAddress(): string {
    return this.#nameHolder ?? this.nodes().find(({ isLeader }) => isLeader)?.address ?? ''
  }

  /** Changes the Raft group's members. Undefined outside a Raft group. */
  get memberChanges(): MemberChanges | undefined {
    return this.#raftMembership
  }

  /** Returns all brokers of this group, including this one. Too slow to call per message: a master reads the log. */
  nodes(): readonly ClusterNode[] {
    if (this.#raftMembership) return this.#raftMembership.nodes()
    const status = this.#broker.replication?.status()
    return status ? replicaNodesOf(status) : []
  }

  /** Unregisters, unless the registration is paused, and closes all connections. */
  async close(): Promise<void> {
    await this.registration.unregister()
    await this.client.close()
  }

  /** Address of another master that holds this broker's name. Undefined in a Raft group, where elections decide. */
  get #nameHolder(): string | undefined {
    return this.#raftMembership ? undefined : this.registration.claim.waitsFor
  }
}
