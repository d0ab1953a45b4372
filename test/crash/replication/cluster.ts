import { type Client, connect } from '#ternmq/client/index.ts'
import { History } from '../../faults/history.ts'
import type { Lab } from '../../faults/lab.ts'
import { Load } from '../../faults/load.ts'
import { freePorts, type PortRange } from '../../harness/free-ports.ts'
import { GroupReader } from './group-reader.ts'
import { HaLink } from './ha-link.ts'
import { Site } from './site.ts'

const TOPICS = ['copied-one', 'copied-two']

/** At most 640 messages per second, so that a long run does not fill the disk of this machine. */
const SENDERS = 64
const REST_MS = 100

/** Longest time until the first message with SEND_OK after a start or the end of a fault. */
const BACK_MS_MAX = 40_000

export interface ClusterOptions {
  /** Whether each broker has a disk of its own, which can be full. */
  readonly hasDisks: boolean
  readonly ports: PortRange
}

/** A NameServer, a master and its slave in own processes, with producers and a consumer group. */
export class Cluster {
  readonly client: Client
  readonly history = new History('copied')
  readonly link: HaLink
  readonly reader: GroupReader
  master: Site
  slave: Site
  readonly #linkPort: number
  #load: Load | undefined

  private constructor(parts: {
    client: Client
    link: HaLink
    linkPort: number
    sites: readonly [Site, Site]
  }) {
    this.client = parts.client
    this.link = parts.link
    this.#linkPort = parts.linkPort
    this.master = parts.sites[0]
    this.slave = parts.sites[1]
    this.reader = new GroupReader(parts.client, this.history)
  }

  /** Starts the NameServer only. `begin` starts the brokers. */
  static async start(lab: Lab, { hasDisks, ports: range }: ClusterOptions): Promise<Cluster> {
    const ports = await freePorts(range)
    const { namesrv } = await lab.broker({ command: 'namesrv', dir: lab.newDir('namesrv'), ports })
    const siteOf = async () =>
      new Site(lab, { ...(await freePorts(range)), namesrv: ports.namesrv }, hasDisks)
    const linkPort = (await freePorts(range)).broker
    return new Cluster({
      client: await connect({ namesrv }),
      link: await HaLink.listen(linkPort, lab.cleanup),
      linkPort,
      sites: [await siteOf(), await siteOf()],
    })
  }

  get load(): Load {
    if (!this.#load) throw new Error('no load was started')
    return this.#load
  }

  /** Starts the master, a slave, and the load. Resolves when a message has both copies. */
  async begin(cycle: number, flushDiskType: string): Promise<void> {
    const { link, master, slave } = this
    link.leadTo(master.ports.ha)
    link.set('open')
    if (cycle > 1) await master.broker.stop()
    const masterRole = { brokerRole: 'SYNC_MASTER', inSyncReplicas: '2', slaveTimeout: '1000' }
    await master.start({ ...masterRole, flushDiskType })
    // a topic of this cycle, which is created under load
    const newTopic = `copied-new-${cycle}`
    this.#load = new Load(this.client, this.history, {
      topics: [...TOPICS, newTopic],
      concurrency: SENDERS,
      restMs: REST_MS,
    })
    const haMasterAddress = `127.0.0.1:${this.#linkPort}`
    await slave.start({ brokerRole: 'SLAVE', brokerId: '1', haMasterAddress, flushDiskType })
    for (const topic of cycle === 1 ? [...TOPICS, newTopic] : [newTopic]) await this.reader.subscribe(topic)
    await this.untilCopied()
  }

  /**
   * Waits until a message has both copies again.
   * @returns how long that took, in milliseconds
   */
  untilCopied(): Promise<number> {
    return this.load.waitForAck(BACK_MS_MAX)
  }

  async close(): Promise<void> {
    await this.#load?.stop()
    await this.reader.stop()
    await this.client.close({ drainMs: 200 })
  }
}
