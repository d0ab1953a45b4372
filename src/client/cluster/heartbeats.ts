import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { OWN_LIBRARY } from '../../protocol/body/client-kind.ts'
import { type ConsumerData, encodeHeartbeatData } from '../../protocol/body/heartbeat-data.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { SystemGroup } from '../../protocol/model/names.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { RemotingConnection } from '../../remoting/remoting-connection.ts'
import { refusalOf } from '../client-error.ts'
import type { ClusterMasters } from './cluster-masters.ts'
import type { RouteCache } from './route-cache.ts'

const INTERVAL_MS = 30_000
const TIMEOUT_MS = 3000

/** A consumer that takes part in heartbeats. */
export interface HeartbeatMember {
  /** Group and subscriptions for the heartbeat. */
  consumerData(): ConsumerData
}

export interface HeartbeatParts {
  readonly clock: Clock
  readonly log: Logger
  readonly remoting: RemotingClient
  readonly routes: RouteCache
  readonly masters: ClusterMasters
  readonly clientId: string
}

interface SentHeartbeat {
  readonly version: number
  readonly done: Promise<void>
}

/**
 * Sends the groups and subscriptions of this client to brokers: every 30 s, after each change, and
 * first on each new connection, since brokers bind groups to the connection of the heartbeat.
 */
export class Heartbeats {
  readonly #clock: Clock
  readonly #log: Logger
  readonly #remoting: RemotingClient
  readonly #routes: RouteCache
  readonly #masters: ClusterMasters
  readonly #clientId: string
  /** Number of producers per group. */
  readonly #producerGroups = new Map<string, number>([[SystemGroup.CLIENT_INNER_PRODUCER, 1]])
  readonly #members = new Set<HeartbeatMember>()
  readonly #sentHeartbeats = new WeakMap<RemotingConnection, SentHeartbeat>()
  #heartbeatVersion = 0
  /** Whether heartbeats go to all masters of the cluster, or only to the brokers of this client's topics. */
  #includesAllMasters = false
  #timer: Timer | undefined

  constructor({ clock, log, remoting, routes, masters, clientId }: HeartbeatParts) {
    this.#clock = clock
    this.#log = log
    this.#remoting = remoting
    this.#routes = routes
    this.#masters = masters
    this.#clientId = clientId
    this.#timer = clock.after(INTERVAL_MS, this.#sendPeriodically)
  }

  addProducerGroup(group: string): void {
    this.#producerGroups.set(group, (this.#producerGroups.get(group) ?? 0) + 1)
    this.#heartbeatVersion++
  }

  /** @returns whether this was the last producer of the group */
  removeProducerGroup(group: string): boolean {
    const left = (this.#producerGroups.get(group) ?? 0) - 1
    if (left > 0) this.#producerGroups.set(group, left)
    else this.#producerGroups.delete(group)
    this.#heartbeatVersion++
    return left <= 0
  }

  addMember(member: HeartbeatMember): void {
    this.#members.add(member)
    this.#heartbeatVersion++
  }

  /** @returns whether this was the last consumer of its group */
  removeMember(member: HeartbeatMember): boolean {
    const isKnown = this.#members.delete(member)
    this.#heartbeatVersion++
    const { groupName } = member.consumerData()
    return isKnown && [...this.#members].every((other) => other.consumerData().groupName !== groupName)
  }

  get producerGroups(): readonly string[] {
    return [...this.#producerGroups.keys()]
  }

  /** Sends a heartbeat to all brokers and waits for the responses. Skips brokers that cannot be reached. */
  async sendToAll(): Promise<void> {
    this.#heartbeatVersion++
    await Promise.all([...this.addresses()].map((address) => this.#tryToReach(address)))
  }

  /** Sends a heartbeat to these brokers unless they have the current one. Skips brokers that cannot be reached. */
  async reach(addresses: readonly string[]): Promise<void> {
    await Promise.all(addresses.map((address) => this.#tryToReach(address)))
  }

  /** Sends heartbeats to all masters of the cluster from now on, since each of them may check transactions. */
  async includeAllMasters(): Promise<void> {
    this.#includesAllMasters = true
    await this.#masters.refresh()
    await this.reach(this.#masters.addresses)
  }

  /** Sends heartbeats only to the brokers of this client's topics from now on. */
  includeOnlyOwnBrokers(): void {
    this.#includesAllMasters = false
  }

  /** Brokers that receive heartbeats. */
  addresses(): Set<string> {
    const addresses = this.#routes.brokerAddresses(this.#members.size === 0)
    if (this.#includesAllMasters) for (const address of this.#masters.addresses) addresses.add(address)
    return addresses
  }

  /**
   * Returns a connection to a broker, after making sure that the broker has the current heartbeat.
   * @throws MqError connectionLost, timeout; ClientError when the broker refuses the heartbeat
   */
  async connection(address: string): Promise<RemotingConnection> {
    const connection = await this.#remoting.connection(address)
    const announced = this.#sentHeartbeats.get(connection)
    if (announced?.version === this.#heartbeatVersion) await announced.done
    else await this.#sendAndRecord(connection)
    return connection
  }

  /** Called when a broker has lost this client's state. The next request then sends a heartbeat first. */
  forget(connection: RemotingConnection): void {
    this.#sentHeartbeats.delete(connection)
  }

  /** Called for a new connection. Sends a heartbeat if the server is a broker that receives them. */
  connected(address: string): void {
    if (this.addresses().has(address)) void this.#tryToReach(address)
  }

  close(): void {
    this.#timer?.cancel()
  }

  readonly #sendPeriodically = async (): Promise<void> => {
    this.#timer = this.#clock.after(INTERVAL_MS, this.#sendPeriodically)
    if (this.#includesAllMasters) await this.#masters.refresh()
    await this.sendToAll()
  }

  async #tryToReach(address: string): Promise<void> {
    try {
      await this.connection(address)
    } catch (error) {
      this.#log.debug({ broker: address, error: messageOf(error) }, 'could not send a heartbeat to broker')
    }
  }

  #sendAndRecord(connection: RemotingConnection): Promise<void> {
    const done = this.#send(connection)
    this.#sentHeartbeats.set(connection, { version: this.#heartbeatVersion, done })
    return done
  }

  async #send(connection: RemotingConnection): Promise<void> {
    const body = encodeHeartbeatData({
      clientID: this.#clientId,
      producerGroups: this.producerGroups,
      consumers: [...this.#members].map((member) => member.consumerData()),
      heartbeatFingerprint: 0,
      withoutSub: false,
    })
    try {
      const extFields = { library: OWN_LIBRARY }
      const response = await connection.invoke({ code: RequestCode.HEART_BEAT, extFields, body }, TIMEOUT_MS)
      if (response.code !== ResponseCode.SUCCESS) {
        throw refusalOf(response, `heartbeat to broker ${connection.address}`)
      }
    } catch (error) {
      this.#sentHeartbeats.delete(connection)
      throw error
    }
  }
}
