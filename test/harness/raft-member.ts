import { readFile } from '#ternmq/base/atomic-file.ts'
import { MqError } from '#ternmq/base/errors.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import type { Clock, Connection, Disk, Host, Net } from '#ternmq/base/host.ts'
import { RELEASE } from '#ternmq/base/release.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import type { Module } from '#ternmq/modules/contract/module.ts'
import type { ReplicationStatus } from '#ternmq/protocol/body/replication-status.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System, type SystemOptions } from '#ternmq/server/system/system.ts'
import { writeSparse } from '#ternmq/store/test-kit/test-archive.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { WrappedConnection } from '#ternmq/transport/wrapped-connection.ts'

/** A member of a Raft group in this process, with its store in memory. It can crash, and be cut off. */
export class RaftMember {
  readonly log: string[] = []
  /** The part of `log` that was logged as errors. */
  readonly errors: string[] = []
  readonly settings: Readonly<Record<string, string>>
  disk = new MemoryDisk({ clock: new RealClock() })
  system: System | undefined
  /** The release that it plays, from its next start on. */
  release = RELEASE
  /** Protocols besides the built-in ones, from its next start on. */
  moreModules: readonly Module[] = []
  /** How far its wall clock is ahead, from its next start on. */
  aheadMs = 0
  /** Replaces the machine's clock and `aheadMs`, from its next start on. */
  clock: Clock | undefined
  /** What its process runs, from its next start on. */
  runs: Pick<SystemOptions, 'hasNamesrv' | 'hasBroker' | 'hasTrends'> = { hasNamesrv: false, hasBroker: true }
  /** The address that the other end of each connection seems to have, from its next start on. Default: loopback. */
  peerHost: string | undefined
  #plug = new Plug()

  constructor(settings: Readonly<Record<string, string>>) {
    this.settings = settings
  }

  get name(): string {
    return this.settings.dLegerSelfId ?? ''
  }

  get address(): string {
    return `127.0.0.1:${this.settings.listenPort}`
  }

  /** Its port for the other members. */
  get raftPort(): number {
    const entry = this.settings.dLegerPeers?.split(';').find((each) => each.startsWith(`${this.name}-`))
    return Number(entry?.split(':')[1])
  }

  get broker(): Broker | undefined {
    return this.system?.broker
  }

  get status(): ReplicationStatus | undefined {
    return this.broker?.replication?.status()
  }

  /** The bodies that consumers of this store would get, in the order of the log. */
  texts(topic = 'orders'): string[] {
    return this.broker ? storedMessages(this.broker, topic).map(({ text }) => text) : []
  }

  async start(changed: Readonly<Record<string, string>> = {}): Promise<void> {
    const plug = new Plug()
    plug.peerHost = this.peerHost
    this.#plug = plug
    const put = (_fields: object, text: string): void => void (plug.isPulled || this.log.push(text))
    const error = (fields: object, text: string): void => {
      put(fields, text)
      if (!plug.isPulled) this.errors.push(text)
    }
    const log = { debug: () => undefined, info: put, warn: put, error }
    const { aheadMs, disk } = this
    const host: Host = {
      clock: this.clock ?? Object.assign(new RealClock(), { nowMs: () => Date.now() + aheadMs }),
      disk,
      log,
      net: plug.netOf(new RealNet(log)),
      random: new RealRandom(),
      release: this.release,
      memoryBytes: 8 * 1024 ** 3,
    }
    const flags = { ...this.settings, ...changed }
    const line = { flags, file: undefined, isInsecureOpen: false, environment: {} }
    const config = await loadConfig(host, { ...line, moreModules: this.moreModules })
    const system = new System({ host, config, processId: 1, ...this.runs })
    await system.start()
    this.system = system
  }

  async stop(): Promise<void> {
    await this.system?.close()
    this.system = undefined
  }

  /** Like `kill -9`: nothing that it does from now on reaches its disk or the network. */
  async crash(): Promise<void> {
    const { system } = this
    const disk = new MemoryDisk({ clock: new RealClock() })
    copyFolder(this.disk, '/store', disk)
    this.disk = disk
    this.system = undefined
    await this.#plug.pull()
    void system?.close()
  }

  /** While it is cut off, all that it exchanges on these ports is lost. Other connections work. */
  cutOff(ports: readonly number[]): void {
    this.#plug.cut(ports)
  }
}

/** Copies a folder to `/store` of another disk. */
export function copyFolder(from: Disk, path: string, to: Disk, target = '/store'): void {
  to.mkdirSync(target)
  for (const name of from.listSync(path)) {
    if (from.statSync(`${path}/${name}`)?.isDirectory)
      copyFolder(from, `${path}/${name}`, to, `${target}/${name}`)
    else writeSparse(to, `${target}/${name}`, readFile(from, `${path}/${name}`) ?? Buffer.alloc(0))
  }
}

/** The network of one process. */
class Plug {
  isPulled = false
  peerHost: string | undefined
  #cutPorts: readonly number[] = []
  /** The open connections, and the port that listened for each. */
  readonly #connections = new Map<Connection, number>()
  readonly #closes: (() => Promise<void>)[] = []

  netOf(net: Net): Net {
    return {
      secured: (security) => this.netOf(net.secured(security)),
      listen: async (at, onConnection, use) => {
        const listener = await net.listen(
          at,
          (connection) => onConnection(this.#watched(connection, at.port)),
          use,
        )
        let closed: Promise<void> | undefined
        const close = (): Promise<void> => {
          closed ??= listener.close()
          return closed
        }
        this.#closes.push(close)
        return { endpoint: listener.endpoint, close }
      },
      connect: async (to, timeoutMs, signal) => {
        if (this.isPulled) throw new MqError('connectionLost', 'the process has crashed')
        return this.#watched(await net.connect(to, timeoutMs, signal), to.port)
      },
    }
  }

  cut(ports: readonly number[]): void {
    const before = this.#cutPorts
    this.#cutPorts = ports
    // they have lost bytes
    for (const [connection, port] of this.#connections) if (before.includes(port)) connection.destroy()
  }

  async pull(): Promise<void> {
    this.isPulled = true
    for (const connection of this.#connections.keys()) connection.destroy()
    await Promise.all(this.#closes.map((close) => close()))
  }

  #watched(inner: Connection, port: number): Connection {
    const isCut = (): boolean => this.isPulled || this.#cutPorts.includes(port)
    const connection = new WrappedConnection(inner)
    if (this.peerHost) connection.remote = { ...inner.remote, host: this.peerHost }
    this.#connections.set(inner, port)
    Object.defineProperty(connection, 'isVerified', { get: () => inner.isVerified })
    connection.write = (bytes) => isCut() || inner.write(bytes)
    connection.start = (events) => {
      inner.start({
        data: (chunk) => void (isCut() || events.data(chunk)),
        drained: () => events.drained(),
        closed: (error) => {
          this.#connections.delete(inner)
          events.closed(error)
        },
      })
      if (this.isPulled) inner.destroy()
    }
    return connection
  }
}
