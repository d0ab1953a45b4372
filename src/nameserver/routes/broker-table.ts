import { MqError } from '../../base/errors.ts'
import type { BrokerData } from '../../protocol/body/topic-route-data.ts'
import type { DataVersion } from '../../protocol/model/data-version.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { DirectAddress } from './direct-address.ts'

/**
 * Time after the last heartbeat until a broker is removed, unless it requested another time
 * (RocketMQ RouteInfoManager).
 */
export const BROKER_TIMEOUT_MS = 120_000

/** Limits on the number of brokers that a NameServer accepts. */
export interface BrokerLimits {
  readonly brokersMax: number
  /** Brokers (master and slaves) per broker name. */
  readonly membersMax: number
}

/** Default limits, far above the size of real clusters. */
export const BROKER_LIMITS: BrokerLimits = { brokersMax: 4096, membersMax: 64 }

/** One broker process (a master or slave) of a broker name, as of its last registration. */
export interface BrokerMember {
  readonly brokerId: number
  /** The broker's `host:port` for clients. */
  readonly address: string
  /** Address from which its slaves replicate. */
  readonly haServerAddr: string
  readonly direct?: DirectAddress | undefined
  /** Id that distinguishes this broker process from all others. Undefined for a RocketMQ broker. */
  readonly startId?: string | undefined
  /** Id of the broker's Raft group. Only TernMQ 0.12.0 and newer report it. */
  readonly raftGroup?: string | undefined
  /** Version of the broker's topic table when the NameServer last stored it. */
  readonly dataVersion: DataVersion
  /** Whether this slave lacks messages that other brokers of its group have. */
  readonly lacksMessages: boolean
  /** Id of the connection over which the broker registered. */
  readonly peerId: number
  readonly timeoutMs: number
  /** Monotonic time of the last heartbeat or registration. */
  seenMs: number
  /** When this Raft member last reported having a leader, or else the time of its first report. */
  ledMs?: number | undefined
}

/** Whether this is a master that has registered all its topics. A negative version counter marks a partial list. */
export function hasAllTopics({ brokerId, dataVersion }: BrokerMember): boolean {
  return brokerId === MASTER_ID && dataVersion.counter >= 0
}

/** A broker name and the processes that belong to it. */
export class Broker {
  readonly name: string
  clusterName: string
  zoneName: string | undefined
  /** Whether the slave with the lowest id replaces a missing master. */
  enableActingMaster = false
  /** Whether a slave outside of a Raft group has registered. */
  hasSlaves = false
  /** The master and the slaves, by broker id. */
  readonly members = new Map<number, BrokerMember>()

  constructor(name: string, clusterName: string) {
    this.name = name
    this.clusterName = clusterName
  }

  get hasMaster(): boolean {
    return this.members.has(MASTER_ID)
  }

  /** The lowest broker id among the members that clients can read from; undefined if there is no member. */
  get brokerIdMin(): number | undefined {
    const [lowest] = this.readableAddresses().keys()
    return lowest
  }

  memberAt(address: string): BrokerMember | undefined {
    for (const member of this.members.values()) if (member.address === address) return member
    return undefined
  }

  /** Returns the members' addresses, sorted by broker id. */
  addresses(): Map<number, string> {
    const sorted = [...this.members.values()].sort((one, other) => one.brokerId - other.brokerId)
    return new Map(sorted.map(({ brokerId, address }) => [brokerId, address]))
  }

  /** Addresses for clients that read: without slaves that lack messages, unless there is no other broker. */
  readableAddresses(): Map<number, string> {
    const all = this.addresses()
    const readable = [...all].filter(([id]) => this.members.get(id)?.lacksMessages !== true)
    return readable.length === 0 ? all : new Map(readable)
  }

  toBrokerData(brokerAddrs: Map<number, string> = this.addresses()): BrokerData {
    return {
      cluster: this.clusterName,
      brokerName: this.name,
      brokerAddrs,
      enableActingMaster: this.enableActingMaster,
      ...(this.zoneName === undefined ? {} : { zoneName: this.zoneName }),
    }
  }
}

/** All brokers by name and by cluster. */
export class BrokerTable {
  readonly #limits: BrokerLimits
  readonly #brokers = new Map<string, Broker>()
  /** Broker names by cluster. The sets are never empty. */
  readonly #clusters = new Map<string, Set<string>>()

  constructor(limits: BrokerLimits = BROKER_LIMITS) {
    this.#limits = limits
  }

  get(brokerName: string): Broker | undefined {
    return this.#brokers.get(brokerName)
  }

  all(): IterableIterator<Broker> {
    return this.#brokers.values()
  }

  /** Broker names by cluster. */
  clusters(): ReadonlyMap<string, ReadonlySet<string>> {
    return this.#clusters
  }

  /**
   * Returns the broker with this name. Creates it if it does not exist.
   * @throws MqError busy if there are too many
   */
  getOrCreate(brokerName: string, clusterName: string): Broker {
    const found = this.#brokers.get(brokerName)
    if (found) return found
    if (this.#brokers.size >= this.#limits.brokersMax) {
      throw new MqError(
        'busy',
        `cannot register broker ${brokerName}: there are already ${this.#limits.brokersMax}`,
      )
    }
    const broker = new Broker(brokerName, clusterName)
    this.#brokers.set(brokerName, broker)
    this.#joinCluster(broker)
    return broker
  }

  /** Moves a broker to another cluster. Unlike in RocketMQ, its name is then removed from the previous one. */
  moveTo(broker: Broker, clusterName: string): void {
    if (broker.clusterName === clusterName) return
    this.#leaveCluster(broker)
    broker.clusterName = clusterName
    this.#joinCluster(broker)
  }

  /**
   * Adds or replaces a member.
   * @throws MqError busy if the broker name has too many members
   */
  putMember(broker: Broker, member: BrokerMember): void {
    if (!broker.members.has(member.brokerId) && broker.members.size >= this.#limits.membersMax) {
      const { membersMax } = this.#limits
      throw new MqError(
        'busy',
        `cannot register id ${member.brokerId} of broker ${broker.name}: it already has ${membersMax} addresses`,
      )
    }
    broker.members.set(member.brokerId, member)
  }

  /** Removes a broker without members. */
  remove(broker: Broker): void {
    this.#brokers.delete(broker.name)
    this.#leaveCluster(broker)
  }

  #joinCluster({ name, clusterName }: Broker): void {
    const names = this.#clusters.get(clusterName)
    if (names) names.add(name)
    else this.#clusters.set(clusterName, new Set([name]))
  }

  #leaveCluster({ name, clusterName }: Broker): void {
    const names = this.#clusters.get(clusterName)
    names?.delete(name)
    if (names?.size === 0) this.#clusters.delete(clusterName)
  }
}
