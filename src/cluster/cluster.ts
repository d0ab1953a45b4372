import type { Turn } from '../base/turn.ts'
import type { Broker } from '../broker/broker.ts'
import type { BrokerFeature } from '../broker/tables/lifecycle/broker-feature.ts'
import type { RoleChanges } from '../broker/topics/replication/role-changes.ts'
import type { RecoveryOrder } from '../protocol/body/recovery-order.ts'
import type { Handler } from '../protocol/frame/request.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import type { RequestSigner } from '../protocol/frame/signature.ts'
import type { DirectAddresses } from '../remoting/direct-addresses.ts'
import { RemotingClient } from '../remoting/remoting-client.ts'
import { RequestDispatcher } from '../remoting/request-dispatcher.ts'
import type { GroupCalls } from './catalogue/group-calls.ts'
import { Clearance } from './clearance.ts'
import type { ClientRelay } from './client-relay.ts'
import { type ClusterNode, replicaNodesOf } from './cluster-node.ts'
import { PeerCalls } from './peer-calls.ts'
import { Placements } from './placements.ts'
import type { RegistrationSettings } from './registration/broker-registration.ts'
import { Registration } from './registration/registration.ts'

/**
 * A NameServer removes the routes of a broker whose connection closes. If it was only paused, it must get
 * the registration on the new connection first.
 */
const SILENT_KEPT_MS = 30_000

/** Changes of a Raft group that an operator requests from its leader. They throw MqError refused or busy. */
export interface MemberChanges {
  /** Begins to hand the leadership to a member. */
  transfer(name: string): void
  /** The names in `preferredLeaderId`. `transfer` refuses to go against them. */
  preferredLeaders(): readonly string[]
  /** Suspends this member's place in `preferredLeaderId`, because it is about to be removed. */
  renounce(): void
  remove(name: string): void
  /** Begins to continue with this member's store. The only one of these that needs no leader. */
  recover(order: RecoveryOrder): void
  /** Requested from a member that has diverged: lets it copy the group again. @returns what the operator should know */
  rebuild(): string[]
}

/** A Raft group, as one of its members sees it. */
export interface Membership extends MemberChanges {
  nodes(): readonly ClusterNode[]
}

/** A feature that must know which brokers have a topic. */
export interface PlacementFeature extends BrokerFeature {
  /** Called once if the broker has NameServers, before it registers. */
  hasNameServers?(placements: Placements): void
}

interface Parts {
  readonly turn: Turn
  /** Signs the requests to NameServers and other brokers. */
  readonly signer?: RequestSigner | undefined
  /** Where this broker reaches others. Default: at the addresses that clients get. */
  readonly direct?: DirectAddresses
  /** Default: the broker registers with no NameServer. */
  readonly registration?: RegistrationSettings
  /** Default: the broker is in no Raft group. */
  readonly membership?: Membership
  /** Default: the broker serves. */
  readonly clearance?: Clearance
  readonly slavesAtStart?: readonly string[]
}

/** The other brokers and the NameServers, for one broker from the opening of its store to its close. */
export class Cluster {
  readonly placements: Placements
  readonly calls: PeerCalls
  readonly registration: Registration
  readonly namesrvAddrs: readonly string[]
  /** Sends RocketMQ's requests. The gateways of other protocols use `calls`. */
  readonly client: RemotingClient
  /** `host:port` of the slaves that ran when this master started. They connect only after its first clients. */
  readonly slavesAtStart: readonly string[]
  /** Set for a master or slave before its gateways are created. */
  roleChanges: RoleChanges | undefined
  /** Set while this broker leads a group of a catalogue. */
  relay: ClientRelay | undefined
  readonly clearance: Clearance
  /** Undefined outside a catalogue. */
  groups: GroupCalls | undefined
  /** Handles the requests of the catalogue. */
  catalogueHandler: Handler = () => ({ code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED })
  /** Handles TERN_CALL_GROUP, with which a protocol calls the leaders of other groups. */
  groupCallHandler: Handler = this.catalogueHandler
  readonly #broker: Broker
  readonly #membership: Membership | undefined

  constructor(
    broker: Broker,
    {
      clearance = new Clearance(),
      direct,
      membership,
      registration,
      signer,
      slavesAtStart = [],
      turn,
    }: Parts,
  ) {
    const { clock, log, net } = broker.host
    this.#broker = broker
    this.clearance = clearance
    this.#membership = membership
    this.slavesAtStart = slavesAtStart
    const dispatcher = new RequestDispatcher(log)
    this.client = new RemotingClient({
      ...{ clock, net, log, turn, dispatcher, signer, direct },
      onClosed: (address) => this.registration.connectionClosed(address),
      silentKeptMs: SILENT_KEPT_MS,
      // a late registration on that connection may have been the last one that the NameServer got
      onSilentClosed: (address) => this.registration.checkSoon(address),
    })
    this.registration = new Registration(broker, this.client, registration, clearance)
    dispatcher.add(this.registration.claim.handlers())
    this.namesrvAddrs = registration?.namesrvAddrs ?? []
    this.placements = new Placements(broker.host, this.client, this.namesrvAddrs)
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

  /** Undefined outside a Raft group. */
  get memberChanges(): MemberChanges | undefined {
    return this.#membership
  }

  /** Returns the brokers of this name, including this one. Too slow for each message: a master reads the log. */
  nodes(): readonly ClusterNode[] {
    if (this.#membership) return this.#membership.nodes()
    const status = this.#broker.replication?.status()
    return status ? replicaNodesOf(status) : []
  }

  /** Unregisters, unless the registration is paused, and closes all connections. */
  async close(): Promise<void> {
    await this.registration.unregister()
    await this.client.close()
  }

  /** In a Raft group, the election decides who has the name. */
  get #nameHolder(): string | undefined {
    return this.#membership ? undefined : this.registration.claim.waitsFor
  }
}
