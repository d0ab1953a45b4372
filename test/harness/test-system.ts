import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealDisk } from '#ternmq/base/host/real/real-disk.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import type { Clock, Disk, Endpoint, Host } from '#ternmq/base/host.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { type Client, type ConnectOptions, connect } from '#ternmq/client/index.ts'
import type { Module } from '#ternmq/modules/contract/module.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { eventually } from './eventually.ts'
import { freePorts } from './free-ports.ts'

/** Collects logged errors, which make the test fail. */
export class FaultLog {
  readonly faults: string[] = []

  debug(): void {}

  info(): void {}

  warn(): void {}

  error(fields: object, text: string): void {
    this.faults.push(
      `${text} ${JSON.stringify(fields, (_, value) => (value instanceof Error ? value.stack : value))}`,
    )
  }
}

export interface TestSystemOptions {
  /** Uses a temporary directory instead of a disk in memory. */
  readonly onDisk?: boolean
  /** Whether the brokers check for alerts and record their history, as real ones do. Default: false. */
  readonly isWatched?: boolean
  /** Protocols besides the built-in ones. */
  readonly moreModules?: readonly Module[]
  /** Clock of the brokers. Default: that of this machine. */
  readonly clock?: Clock
  /** Default: real buckets. */
  readonly openBucket?: Host['openBucket']
  /** Settings of the broker, by name. */
  readonly settings?: Readonly<Record<string, string>>
}

/** A slave of the broker. */
export interface TestSlave {
  readonly broker: Broker
  readonly port: number
  readonly grpcAddress: Endpoint | undefined
  stop(): Promise<void>
}

/**
 * A NameServer and a broker in this process, on free ports of 127.0.0.1. Both can be stopped and
 * started.
 */
export class TestSystem {
  readonly log = new FaultLog()
  readonly clients: Client[] = []
  /** `host:port` of the NameServer. */
  namesrv = ''
  readonly #host: Host
  readonly #settings: Readonly<Record<string, string>>
  readonly #moreModules: readonly Module[]
  #namesrvSystem: System | undefined
  #brokerSystem: System | undefined
  #brokerPort = 0
  #isWatched = false
  #slavePort = 0
  readonly #stops: (() => Promise<void>)[] = []

  private constructor(
    disk: Disk,
    settings: Readonly<Record<string, string>>,
    {
      clock,
      moreModules,
      openBucket,
    }: { clock: Clock; openBucket: Host['openBucket']; moreModules: readonly Module[] },
  ) {
    this.#moreModules = moreModules
    const { log } = this
    const net = new RealNet(log)
    this.#host = {
      clock,
      disk,
      log,
      net,
      random: new RealRandom(),
      memoryBytes: 8 * 1024 ** 3,
      ...(openBucket && { openBucket }),
    }
    this.#settings = settings
  }

  /**
   * Starts NameServer and broker. At the end of the test, clients and servers are closed. The test
   * fails if there are errors in the log.
   */
  static async start(
    t: TestContext,
    {
      clock = new RealClock(),
      isWatched = false,
      moreModules = [],
      onDisk = false,
      openBucket,
      settings = {},
    }: TestSystemOptions = {},
  ): Promise<TestSystem> {
    const dir = onDisk ? mkdtempSync(join(tmpdir(), 'ternmq-e2e-')) : '/store'
    const disk = onDisk ? new RealDisk() : new MemoryDisk({ clock: new RealClock() })
    const system = new TestSystem(
      disk,
      {
        storePathRootDir: dir,
        mappedFileSizeCommitLog: String(16 * 1024 * 1024),
        mappedFileSizeConsumeQueue: '60000',
        maxHashSlotNum: '1000',
        maxIndexNum: '4000',
        ...settings,
      },
      { clock, moreModules, openBucket },
    )
    system.#isWatched = isWatched
    t.after(async () => {
      await Promise.all(system.clients.map((client) => client.close({ drainMs: 1000 })))
      await Promise.all(system.#stops.map((stop) => stop()))
      await system.stopBroker()
      await system.#namesrvSystem?.close()
      if (onDisk) rmSync(dir, { recursive: true, force: true })
      if (system.log.faults.length > 0) throw new Error(`the log has errors: ${system.log.faults.join('\n')}`)
    })
    await system.startNamesrv()
    await system.startBroker()
    return system
  }

  async startNamesrv(): Promise<void> {
    const system = await this.#startPart({ namesrvPort: '0', namesrvAddr: '' }, 'namesrv')
    this.#namesrvSystem = system
    this.namesrv = `127.0.0.1:${system.namesrvEndpoint?.port}`
  }

  /**
   * Starts another NameServer. Brokers that are started later register with it too.
   * @returns a function that stops it
   */
  async addNamesrv(): Promise<() => Promise<void>> {
    const system = await this.#startPart({ namesrvPort: '0', namesrvAddr: '' }, 'namesrv')
    this.namesrv += `;127.0.0.1:${system.namesrvEndpoint?.port}`
    return () => system.close()
  }

  async stopNamesrv(): Promise<void> {
    await this.#namesrvSystem?.close()
    this.#namesrvSystem = undefined
  }

  /** Starts the broker, with the same port as before. */
  async startBroker(): Promise<void> {
    if (this.#brokerPort === 0) this.#brokerPort = (await freePorts()).broker
    const settings = { listenPort: String(this.#brokerPort), namesrvAddr: this.namesrv }
    this.#brokerSystem = await this.#startPart(settings, 'broker')
  }

  async stopBroker(): Promise<void> {
    await this.#brokerSystem?.close()
    this.#brokerSystem = undefined
  }

  /**
   * Starts another broker with its own store.
   * @returns a function that stops it
   */
  async addBroker(
    brokerName: string,
    given: Readonly<Record<string, string>> = {},
  ): Promise<() => Promise<void>> {
    const settings = { brokerName, listenPort: String((await freePorts()).broker), namesrvAddr: this.namesrv }
    const system = await this.#startPart(
      { ...settings, ...given, storePathRootDir: `/store-${brokerName}` },
      'broker',
    )
    let stopping: Promise<void> | undefined
    const stop = (): Promise<void> => {
      stopping ??= system.close()
      return stopping
    }
    this.#stops.push(stop)
    return stop
  }

  /** Starts a slave of the broker. After `stop`, it can be started again with the same store. */
  async startSlave(given: Readonly<Record<string, string>> = {}): Promise<TestSlave> {
    if (this.#slavePort === 0) this.#slavePort = (await freePorts()).broker
    const system = await this.#startPart(
      {
        brokerRole: 'SLAVE',
        brokerId: '1',
        listenPort: String(this.#slavePort),
        namesrvAddr: this.namesrv,
        storePathRootDir: '/store-slave',
        ...given,
      },
      'broker',
    )
    let stopping: Promise<void> | undefined
    const stop = (): Promise<void> => {
      stopping ??= system.close()
      return stopping
    }
    this.#stops.push(stop)
    return {
      broker: system.broker as Broker,
      port: this.#slavePort,
      grpcAddress: system.listeners?.port('grpc').advertised,
      stop,
    }
  }

  get connectionMemory(): System['connectionMemory'] | undefined {
    return this.#brokerSystem?.connectionMemory
  }

  get brokerAddress(): { host: string; port: number } {
    return { host: '127.0.0.1', port: this.#brokerPort }
  }

  /** Undefined without the setting grpcServerPort. */
  get grpcAddress(): Endpoint | undefined {
    return this.#brokerSystem?.listeners?.port('grpc').advertised
  }

  /** Undefined without the setting kafkaListenPort. */
  get kafkaAddress(): Endpoint | undefined {
    return this.#brokerSystem?.listeners?.port('kafka').endpoint
  }

  /** Returns `host:port` for the clients of a protocol. Empty if it is off. */
  addressOf(protocol: string): string {
    return this.#brokerSystem?.listeners?.port(protocol).address ?? ''
  }

  /** The core of the running broker. */
  get broker(): System['broker'] {
    return this.#brokerSystem?.broker
  }

  async client(options: Partial<ConnectOptions> = {}): Promise<Client> {
    const client = await connect({ namesrv: this.namesrv, ...options })
    this.clients.push(client)
    return client
  }

  async #startPart(settings: Record<string, string>, part: 'namesrv' | 'broker'): Promise<System> {
    const flags = { ...this.#settings, ...settings }
    const line = { flags, file: undefined, isInsecureOpen: false, environment: {} }
    const config = await loadConfig(this.#host, { ...line, moreModules: this.#moreModules })
    const isBroker = part === 'broker'
    const parts = {
      hasNamesrv: !isBroker,
      hasBroker: isBroker,
      hasAlerts: this.#isWatched,
      hasTrends: this.#isWatched,
    }
    // a NameServer would drop its brokers as silent when a test advances the clock
    const host = isBroker ? this.#host : { ...this.#host, clock: new RealClock() }
    const system = new System({ host, config, processId: process.pid, ...parts })
    await system.start()
    return system
  }
}

/** Waits until the NameServers have the route of a topic. */
export async function untilTopic(client: Client, topic: string): Promise<void> {
  await eventually(async () => (await client.admin.queues(topic)).length > 0, { what: `topic ${topic}` })
}
