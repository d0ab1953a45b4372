import assert from 'node:assert/strict'
import { type Client, type ConnectOptions, connect } from '#ternmq/client/index.ts'
import { type BrokerOptions, BrokerProcess, type Settings } from './broker-process.ts'
import { eventually } from './eventually.ts'
import { freePorts, type Ports } from './free-ports.ts'
import { Ending, type TestEnd } from './test-end.ts'

/** The options of `BrokerOptions` apply to each broker. A separate NameServer gets only `main`. */
export interface ClusterOptions
  extends Omit<BrokerOptions, 'command' | 'dir' | 'ports' | 'host' | 'logPath'> {
  /** `single` is one process. The others have a NameServer process, and a process for each broker. */
  readonly shape: 'single' | 'master-slave' | 'raft'
  /** Default: 2 for `master-slave`, 3 for `raft`. */
  readonly brokerCount?: number
  /** A running NameServer for `master-slave` or `raft`, which `close` leaves running. Default: a new one. */
  readonly nameServer?: BrokerProcess
  /** Options of one broker. Its settings are added to the common ones. */
  readonly each?: (index: number) => Omit<BrokerOptions, 'command' | 'ports' | 'host'>
  /** Closes the cluster at the end of this test. Without it, call `close`. */
  readonly t?: TestEnd
}

/** Starts one broker group in processes on 127.0.0.1, and waits until it has settled. */
export async function startCluster(options: ClusterOptions): Promise<Cluster> {
  const ending = new Ending()
  options.t?.after(() => ending.run())
  try {
    const cluster = await startProcesses(ending, options)
    await cluster.settled()
    return cluster
  } catch (error) {
    await ending.run()
    throw error
  }
}

/** A broker group and its NameServer. */
export class Cluster {
  /** The master is first. Raft members are named n0, n1 and so on. */
  readonly brokers: readonly BrokerProcess[]
  /** In the shape `single`, this is the broker's process. */
  readonly nameServer: BrokerProcess
  readonly #ending: Ending
  #ownClient: Client | undefined

  constructor(ending: Ending, nameServer: BrokerProcess, brokers: readonly BrokerProcess[]) {
    this.#ending = ending
    this.nameServer = nameServer
    this.brokers = brokers
  }

  /** `host:port` of the NameServer. */
  get namesrv(): string {
    return this.nameServer.namesrv
  }

  broker(index = 0): BrokerProcess {
    return this.brokers[index] ?? assert.fail(`there is no broker ${index}`)
  }

  /** Connects a client, which is closed with the cluster. */
  async client(options: Partial<ConnectOptions> = {}): Promise<Client> {
    const client = await connect({ namesrv: this.namesrv, ...options })
    this.#ending.after(() => client.close({ drainMs: 1000 }))
    return client
  }

  /** Waits until the NameServer names a running master or Raft leader, and returns it. */
  leader(): Promise<BrokerProcess> {
    const find = async (): Promise<BrokerProcess | false> => {
      this.#ownClient ??= await this.client()
      const { brokerAddrTable } = await this.#ownClient.admin.clusterInfo()
      const masters = [...brokerAddrTable.values()].map(({ brokerAddrs }) => brokerAddrs.get(0))
      return this.brokers.find(({ address, isAlive }) => isAlive && masters.includes(address)) ?? false
    }
    return eventually(find, { what: 'a registered leader' })
  }

  /** Waits until all running brokers are ready and in sync. @returns the master or leader */
  async settled(): Promise<BrokerProcess> {
    const check = async (): Promise<void> => {
      for (const broker of this.brokers.filter(({ isAlive }) => isAlive)) {
        const { status, reason } = await broker.readiness('/readyz/in-sync')
        assert.equal(status, 200, `${broker.address}: ${reason}`)
      }
    }
    await eventually(check, { what: 'all brokers to be in sync', everyMs: 50 })
    return this.leader()
  }

  /** Closes the clients, kills the processes, and deletes temporary stores. */
  close(): Promise<void> {
    return this.#ending.run()
  }
}

async function startProcesses(ending: Ending, options: ClusterOptions): Promise<Cluster> {
  const { each, main, shape, brokerCount = shape === 'raft' ? 3 : 2 } = options
  const optionsOf = (index: number, role: Settings): BrokerOptions => {
    const own = each?.(index)
    return { ...options, ...own, settings: { ...role, ...options.settings, ...own?.settings } }
  }
  if (shape === 'single') {
    const broker = await BrokerProcess.start(ending, optionsOf(0, {}))
    return new Cluster(ending, broker, [broker])
  }
  const nameServer =
    options.nameServer ?? (await BrokerProcess.start(ending, { command: 'namesrv', ...(main && { main }) }))
  const group = await Promise.all(Array.from({ length: brokerCount }, () => freePorts()))
  const brokers: BrokerProcess[] = []
  for (const [index, ports] of group.entries()) {
    const role = shape === 'raft' ? memberSettings(index, group) : replicaSettings(index)
    const given = optionsOf(index, { brokerName: 'group', namesrvAddr: nameServer.namesrv, ...role })
    brokers.push(await BrokerProcess.create(ending, { ...given, command: 'broker', ports }))
  }
  if (shape === 'raft') await Promise.all(brokers.map((broker) => broker.start()))
  else for (const broker of brokers) await broker.start()
  return new Cluster(ending, nameServer, brokers)
}

export function memberSettings(index: number, group: readonly Ports[]): Settings {
  const dLegerPeers = group.map(({ raft }, at) => `n${at}-127.0.0.1:${raft}`).join(';')
  return { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: `n${index}` }
}

function replicaSettings(index: number): Settings {
  return index === 0 ? { brokerRole: 'SYNC_MASTER' } : { brokerRole: 'SLAVE', brokerId: index }
}
