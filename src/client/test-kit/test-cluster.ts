import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '../../base/host/simulated/simulated-net.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Host, Logger } from '../../base/host.ts'
import { Turn } from '../../base/turn.ts'
import { encodeClusterInfo } from '../../protocol/body/cluster-info.ts'
import {
  type BrokerData,
  encodeTopicRouteData,
  type QueueData,
} from '../../protocol/body/topic-route-data.ts'
import type { HandlersByCode } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { RemotingServer } from '../../remoting/remoting-server.ts'
import { RequestDispatcher } from '../../remoting/request-dispatcher.ts'
import type { Client } from '../client.ts'
import { type ConnectOptions, connect } from '../connect.ts'
import { FakeBroker } from './fake-broker.ts'

export const NAMESRV = '10.0.9.1:9876'

const CLIENT_IP = '10.0.1.1'

/** Records warnings and errors. */
export class TestLog implements Logger {
  readonly lines: string[] = []

  debug(): void {}

  info(): void {}

  warn(fields: object, text: string): void {
    this.lines.push(`${text} ${JSON.stringify(fields)}`)
  }

  error(fields: object, text: string): void {
    this.lines.push(`${text} ${JSON.stringify(fields)}`)
  }
}

/** Fake NameServers and brokers that a test controls, with real clients, on a simulated network in virtual time. */
export class TestCluster {
  readonly clock = new VirtualClock(1_795_000_000_000)
  readonly network: SimulatedNetwork
  readonly log = new TestLog()
  readonly brokers = new Map<string, FakeBroker>()
  readonly clients: Client[] = []
  /** Brokers that are missing in the routes for now. */
  readonly hidden = new Set<string>()
  /** Brokers whose master is missing in the routes for now. Their address is that of a slave. */
  readonly withoutMaster = new Set<string>()
  /** Topics that are missing in the routes for now. */
  readonly hiddenTopics = new Set<string>()
  /** Topics whose routes list no broker. */
  readonly emptyRoutes = new Set<string>()
  /** Heap of the clients that are created from now on. */
  heapBytesMax = 2 ** 32
  /** Topics of all requests for routes. */
  readonly routeRequests: string[] = []
  readonly disk = new MemoryDisk({ clock: this.clock })
  readonly #random: SeededRandom
  #clientCount = 0

  constructor(seed = 1) {
    this.#random = new SeededRandom(seed)
    this.network = new SimulatedNetwork(this.clock, this.#random.fork('net'), { slowShare: 0 })
  }

  /** Creates a cluster with one NameServer and brokers with these names, each with its own address. */
  static async of(...brokerNames: string[]): Promise<TestCluster> {
    const cluster = new TestCluster()
    await cluster.startNamesrv(NAMESRV)
    for (const name of brokerNames) await cluster.startBroker(name)
    return cluster
  }

  host(ip: string): Host {
    const { clock, disk, log } = this
    const random = this.#random.fork(`${ip} ${this.#clientCount++}`)
    const { heapBytesMax } = this
    return { clock, disk, log, random, net: this.network.net(ip), memoryBytes: 2 ** 33, heapBytesMax }
  }

  async startNamesrv(address: string): Promise<RemotingServer> {
    const [ip = '', port = ''] = address.split(':')
    const { clock, net, log } = this.host(ip)
    const dispatcher = new RequestDispatcher(log)
    dispatcher.add(this.#namesrvHandlers())
    const server = new RemotingServer({ clock, net, log, turn: new Turn(clock), dispatcher })
    await server.listen({ host: ip, port: Number(port) })
    return server
  }

  async startBroker(name: string): Promise<FakeBroker> {
    const ip = `10.0.0.${this.brokers.size + 1}`
    const broker = new FakeBroker(name, this.host(ip))
    this.brokers.set(name, broker)
    await broker.listen(ip)
    return broker
  }

  broker(name: string): FakeBroker {
    const broker = this.brokers.get(name)
    if (!broker) throw new Error(`there is no broker ${name}`)
    return broker
  }

  /** Creates a topic on every broker. */
  topic(topic: string, queueCount: number): void {
    for (const broker of this.brokers.values()) broker.topics.set(topic, queueCount)
  }

  /** Connects a client. Each client has its own machine. */
  async client(options: Partial<ConnectOptions> = {}): Promise<Client> {
    const ip = this.clients.length === 0 ? CLIENT_IP : `10.0.1.${this.clients.length + 1}`
    const client = await this.result(connect({ namesrv: NAMESRV, host: this.host(ip), ...options }))
    this.clients.push(client)
    return client
  }

  /** Lets time pass until the promise settles. */
  async result<Value>(promise: Promise<Value>, withinMs = 120_000): Promise<Value> {
    return this.clock.advanceUntilSettled(promise, withinMs)
  }

  /**
   * Lets time pass until the condition is true.
   * @returns how long it took
   */
  async until(condition: () => boolean, withinMs = 60_000): Promise<number> {
    const startMs = this.clock.monoMs()
    if (!(await this.clock.advanceUntil(condition, withinMs)))
      throw new Error(`the condition was not met within ${withinMs} ms`)
    return this.clock.monoMs() - startMs
  }

  /**
   * Closes all clients.
   * @returns the number of timers that are left, without those of the servers
   */
  async close(): Promise<void> {
    await this.result(Promise.all(this.clients.map((client) => client.close())))
  }

  #namesrvHandlers(): HandlersByCode {
    return {
      [RequestCode.GET_ROUTEINFO_BY_TOPIC]: (request) => {
        const topic = request.text('topic')
        const withTopic = this.#known().filter((broker) => broker.topics.has(topic))
        this.routeRequests.push(topic)
        if (withTopic.length === 0 || this.hiddenTopics.has(topic))
          return { code: ResponseCode.TOPIC_NOT_EXIST, remark: `there is no route for ${topic}` }
        const route = {
          brokerDatas: this.emptyRoutes.has(topic) ? [] : withTopic.map((broker) => this.#dataOf(broker)),
          queueDatas: withTopic.map((broker) => queueDataOf(broker, topic)),
          filterServerTable: new Map(),
        }
        return { body: encodeTopicRouteData(route, 'strict') }
      },
      [RequestCode.GET_BROKER_CLUSTER_INFO]: () => {
        const brokerAddrTable = new Map(this.#known().map((broker) => [broker.name, this.#dataOf(broker)]))
        const clusterAddrTable = new Map([['DefaultCluster', [...brokerAddrTable.keys()]]])
        return { body: encodeClusterInfo({ brokerAddrTable, clusterAddrTable }) }
      },
    }
  }

  #dataOf({ address, name }: FakeBroker): BrokerData {
    const brokerAddrs = new Map([[this.withoutMaster.has(name) ? 1 : 0, address]])
    return { cluster: 'DefaultCluster', brokerName: name, brokerAddrs, enableActingMaster: false }
  }

  #known(): FakeBroker[] {
    return [...this.brokers.values()].filter(({ name }) => !this.hidden.has(name))
  }
}

function queueDataOf({ name, topics }: FakeBroker, topic: string): QueueData {
  const count = topics.get(topic) ?? 0
  return { brokerName: name, readQueueNums: count, writeQueueNums: count, perm: 6, topicSysFlag: 0 }
}
