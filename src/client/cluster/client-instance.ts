import { messageOf } from '../../base/errors.ts'
import type { Clock, Host } from '../../base/host.ts'
import { Turn } from '../../base/turn.ts'
import { CLIENT_LANGUAGE } from '../../protocol/frame/language.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { type Credentials, RequestSigner } from '../../protocol/frame/signature.ts'
import { UniqueKeyMaker } from '../../protocol/message/message-id.ts'
import { DirectAddresses } from '../../remoting/direct-addresses.ts'
import { RemotingClient } from '../../remoting/remoting-client.ts'
import { CLIENT_LIMITS } from '../../remoting/remoting-connection.ts'
import { RequestDispatcher } from '../../remoting/request-dispatcher.ts'
import { ClientError } from '../client-error.ts'
import { type Instrumentation, Instruments } from '../instrumentation/instrumentation.ts'
import { BrokerRequests } from './broker-requests.ts'
import { EventHub } from './client-events.ts'
import { ClusterMasters } from './cluster-masters.ts'
import { Heartbeats } from './heartbeats.ts'
import { NamesrvList } from './namesrv-list.ts'
import { PendingReplies } from './pending-replies.ts'
import { type GroupListener, pushHandlers, type TransactionChecker } from './push-handlers.ts'
import { RouteCache } from './route-cache.ts'
import { sendOrigin, type ToolOrigin } from './tool-origin.ts'

/** Connection limits. The limit for unsent data only closes a stuck connection, as producers have their own. */
const CONNECTION_LIMITS = { ...CLIENT_LIMITS, unreadBytesMax: 32 * 1024 * 1024 }

export interface InstanceOptions {
  readonly host: Host
  /** NameServer addresses, as `host:port`. */
  readonly namesrv: readonly string[]
  /** Distinguishes clients on one machine. Default: random. */
  readonly instanceName?: string | undefined
  readonly instrumentation: readonly Instrumentation[]
  /** Account for signing all requests. */
  readonly credentials?: Credentials | undefined
  /** Set if this client belongs to an admin tool. Identifies the tool to servers. */
  readonly origin?: ToolOrigin | undefined
}

/** State that the producers and consumers of a client share: connections, routes, heartbeats and message ids. */
export class ClientInstance {
  readonly host: Host
  /** This client's id, unique in the cluster: `ip@name`. */
  readonly clientId: string
  readonly turn: Turn
  readonly events: EventHub
  readonly remoting: RemotingClient
  readonly signer: RequestSigner | undefined
  readonly namesrv: NamesrvList
  readonly routes: RouteCache
  readonly brokers: BrokerRequests
  readonly heartbeats: Heartbeats
  readonly uniqueKeys: UniqueKeyMaker
  readonly replies: PendingReplies
  readonly instruments: Instruments
  readonly #transactionCheckers = new Map<string, TransactionChecker>()
  readonly #groupListeners = new Map<string, GroupListener>()
  /** Pop consumers by group. If a group has several in one client, the latest responds to operator requests. */
  readonly #popConsumers = new Map<string, GroupListener>()

  /**
   * Connects to a NameServer. The connection also determines the IP address of this machine.
   * @throws ClientError connectionLost when no NameServer can be reached
   */
  static async open(options: InstanceOptions): Promise<ClientInstance> {
    const network = new Network(options)
    try {
      return new ClientInstance(options, network, await network.namesrv.localAddress())
    } catch (error) {
      await network.remoting.close()
      throw error
    }
  }

  private constructor(options: InstanceOptions, network: Network, localAddress: string) {
    const { host, instanceName, instrumentation } = options
    const { clock, log, random } = host
    this.host = host
    const { turn, events, remoting, signer, namesrv } = network
    this.turn = turn
    this.events = events
    this.remoting = remoting
    this.signer = signer
    this.namesrv = namesrv
    this.clientId = `${localAddress}@${instanceName ?? `ternmq-${random.bytes(6).toString('hex')}`}`
    this.routes = new RouteCache({ clock, log, namesrv, heapBytesMax: host.heapBytesMax })
    this.brokers = new BrokerRequests(remoting, this.routes)
    const { routes, clientId } = this
    const masters = new ClusterMasters(namesrv, log)
    this.heartbeats = new Heartbeats({ clock, log, remoting, routes, masters, clientId })
    const origin = {
      ip: localAddress,
      pid: random.u32(),
      salt: random.u32(),
      utcOffsetMs: utcOffsetMs(clock),
    }
    this.uniqueKeys = new UniqueKeyMaker(origin)
    this.instruments = new Instruments(clock, instrumentation)
    this.routes.onChanged = ({ topic }) => {
      for (const listener of this.#groupListeners.values()) listener.routeChanged(topic)
    }
    network.onConnected = (address) => this.heartbeats.connected(address)
    this.replies = new PendingReplies({ clock, random, clientId })
    const listeners = {
      replies: this.replies,
      groupListener: (group: string) => this.#groupListeners.get(group) ?? this.#popConsumers.get(group),
      checker: (group: string) => this.#transactionCheckers.get(group),
    }
    network.dispatcher.add(pushHandlers(listeners))
  }

  /** Registers a group's consumer. @throws ClientError invalidParameter if this client already has one for the group */
  addGroup(group: string, listener: GroupListener): void {
    if (this.#groupListeners.has(group)) {
      throw new ClientError('invalidParameter', `this client already has a consumer of group ${group}`)
    }
    this.#groupListeners.set(group, listener)
  }

  removeGroup(group: string): void {
    this.#groupListeners.delete(group)
  }

  addPopConsumer(group: string, listener: GroupListener): void {
    this.#popConsumers.set(group, listener)
  }

  removePopConsumer(group: string, listener: GroupListener): void {
    if (this.#popConsumers.get(group) === listener) this.#popConsumers.delete(group)
  }

  /** @throws ClientError invalidParameter when this client already has a transaction producer of the group */
  addChecker(group: string, checker: TransactionChecker): void {
    if (this.#transactionCheckers.has(group)) {
      throw new ClientError(
        'invalidParameter',
        `this client already has a transaction producer of group ${group}`,
      )
    }
    this.#transactionCheckers.set(group, checker)
  }

  removeChecker(group: string): void {
    this.#transactionCheckers.delete(group)
    if (this.#transactionCheckers.size === 0) this.heartbeats.includeOnlyOwnBrokers()
  }

  /**
   * Sends a heartbeat to the masters of a topic if they need one, so that they can send requests to
   * this client. Skips masters that cannot be reached.
   * @throws ClientError topicNotExist, connectionLost when the route cannot be loaded
   */
  async heartbeatMasters(topic: string): Promise<void> {
    const { data } = await this.routes.loadForSend(topic)
    await this.heartbeats.reach(data.brokerDatas.flatMap(({ brokerAddrs }) => brokerAddrs.get(0) ?? []))
  }

  /** Removes a producer from its group. After the last one, brokers send no transaction checks to this client. */
  async leaveProducerGroup(producerGroup: string): Promise<void> {
    if (this.heartbeats.removeProducerGroup(producerGroup)) await this.unregister({ producerGroup })
  }

  /**
   * Removes this client from a group at all brokers. A broker that cannot be reached notices the
   * closed connection later.
   */
  async unregister(group: { consumerGroup: string } | { producerGroup: string }): Promise<void> {
    const { brokers, clientId, host, remoting } = this
    // Include slaves: they get no heartbeats after the last consumer closes, but still list it in its group.
    const addresses = new Set([...this.heartbeats.addresses(), ...this.routes.brokerAddresses(false)])
    const requests = [...addresses].map(async (address) => {
      try {
        // Without a connection, the broker does not have this client in any group.
        if (remoting.connected(address)) await brokers.unregister(address, { clientId, ...group })
      } catch (error) {
        host.log.debug({ broker: address, error: messageOf(error) }, 'could not unregister from broker')
      }
    })
    await Promise.all(requests)
  }

  /** Unregisters from all brokers and closes all connections. */
  async close(): Promise<void> {
    await this.instruments.close()
    this.replies.close()
    this.heartbeats.close()
    this.routes.close()
    const { producerGroups } = this.heartbeats
    await Promise.all(producerGroups.map((producerGroup) => this.unregister({ producerGroup })))
    await this.remoting.close()
  }
}

/** Connections and the list of NameServers, which are needed before the client has an id. */
class Network {
  readonly turn: Turn
  readonly events = new EventHub()
  readonly dispatcher: RequestDispatcher
  readonly remoting: RemotingClient
  readonly signer: RequestSigner | undefined
  readonly namesrv: NamesrvList
  onConnected: (address: string) => void = () => undefined

  constructor({ host, namesrv, credentials, origin }: InstanceOptions) {
    const { clock, net, log } = host
    this.turn = new Turn(clock)
    this.dispatcher = new RequestDispatcher(log)
    const { turn, dispatcher, events } = this
    this.signer = credentials && new RequestSigner(credentials)
    const { signer } = this
    this.remoting = new RemotingClient({
      clock,
      net,
      log,
      turn,
      dispatcher,
      limits: CONNECTION_LIMITS,
      language: CLIENT_LANGUAGE,
      signer,
      direct: origin && new DirectAddresses(origin.home),
      lookUp: (address) => (namesrv.includes(address) ? undefined : this.#listBrokers(host)),
      greet:
        origin && !origin.isUnstated
          ? (connection, address) => sendOrigin(connection, origin, namesrv.includes(address))
          : undefined,
      onConnected: (address) => {
        events.emit('connected', { address })
        this.onConnected(address)
      },
      onClosed: (address) => events.emit('disconnected', { address }),
    })
    const start = host.random.u32()
    this.namesrv = new NamesrvList(namesrv, { clock, remoting: this.remoting, log, start })
  }

  /** Requests the cluster info, because the response has each broker's internal address (behind port mappings). */
  async #listBrokers({ log }: Host): Promise<void> {
    try {
      await this.namesrv.invoke({ code: RequestCode.GET_BROKER_CLUSTER_INFO })
    } catch (error) {
      log.debug({ error: messageOf(error) }, 'cannot ask for the direct address of a broker')
    }
  }
}

/**
 * Returns the offset of local time from UTC. Message ids contain the local time since the start of
 * the month, as RocketMQ's tools expect.
 */
function utcOffsetMs(clock: Clock): number {
  const nowMs = clock.nowMs()
  const { hour, minute } = clock.localTime(nowMs)
  const aheadMinutes = hour * 60 + minute - (Math.floor(nowMs / 60_000) % 1440)
  return (((aheadMinutes + 720 + 1440) % 1440) - 720) * 60_000
}
