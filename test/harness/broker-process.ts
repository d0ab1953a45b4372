import assert from 'node:assert/strict'
import { flagName } from '#ternmq/server/config/config.ts'
import { freePorts, type Ports } from './free-ports.ts'
import { type LogLine, type ProcessOptions, ServerProcess } from './server-process.ts'
import { type TestEnd, testFolder } from './test-end.ts'

/** By name. `undefined` removes a setting that the harness would pass. */
export type Settings = Readonly<Record<string, string | number | boolean | undefined>>

/** What can change from one start to the next. */
export interface StartOptions extends ProcessOptions {
  readonly settings?: Settings
  /** Additional arguments. */
  readonly args?: readonly string[]
}

export interface BrokerOptions extends StartOptions {
  /** Default: `start`, which runs NameServer and broker. */
  readonly command?: 'start' | 'broker' | 'namesrv'
  /** Directory of the store. Default: a temporary one. */
  readonly dir?: string
  /** Default: free ports. */
  readonly ports?: Ports
  /** Address at which the test reaches the server. Default: 127.0.0.1. */
  readonly host?: string
  /** `kafka` opens `ports.kafka`. RocketMQ's protocol and gRPC are always on. */
  readonly protocols?: readonly 'kafka'[]
}

/** A broker or NameServer in its own process. It keeps its ports and its store across restarts. */
export class BrokerProcess {
  readonly ports: Ports
  readonly dir: string
  readonly host: string
  readonly #t: TestEnd
  #options: BrokerOptions
  #process: ServerProcess | undefined

  private constructor(t: TestEnd, options: BrokerOptions, ports: Ports) {
    // a test context runs its steps in order, and the store must outlive the process
    t.after(() => this.kill())
    this.#t = t
    this.#options = options
    this.ports = ports
    this.dir = options.dir ?? testFolder(t)
    this.host = options.host ?? '127.0.0.1'
  }

  /** Prepares a server without starting it. */
  static async create(t: TestEnd, options: BrokerOptions = {}): Promise<BrokerProcess> {
    return new BrokerProcess(t, options, options.ports ?? (await freePorts()))
  }

  /** `create`, then `start`. */
  static async start(t: TestEnd, options: BrokerOptions = {}): Promise<BrokerProcess> {
    const broker = await BrokerProcess.create(t, options)
    await broker.start()
    return broker
  }

  /** `host:port` of its own NameServer. */
  get namesrv(): string {
    return `${this.host}:${this.ports.namesrv}`
  }

  /** `host:port` for RocketMQ clients. */
  get address(): string {
    return `${this.host}:${this.ports.broker}`
  }

  /** The latest run, with its output, log, id and signals. */
  get process(): ServerProcess {
    return this.#process ?? assert.fail(`${this.address} was never started`)
  }

  get isAlive(): boolean {
    return this.#process !== undefined && this.#process.exit === undefined
  }

  /** Starts the process without waiting for it. The changes also apply to later starts. */
  spawn(changes: StartOptions = {}): ServerProcess {
    assert.ok(!this.isAlive, `${this.address} is running already`)
    const settings = { ...this.#options.settings, ...changes.settings }
    this.#options = { ...this.#options, ...changes, settings }
    const { args = [], command = 'start', protocols = [] } = this.#options
    const { ports } = this
    const flags = flagsOf({
      storePathRootDir: this.dir,
      httpPort: ports.http,
      ...(command !== 'broker' && { namesrvPort: ports.namesrv }),
      ...(command !== 'namesrv' && { listenPort: ports.broker, grpcServerPort: ports.grpc }),
      ...(protocols.includes('kafka') && { kafkaListenPort: ports.kafka }),
      ...settings,
    })
    this.#process = new ServerProcess(this.#t, [command, ...flags, ...args], this.#options)
    return this.#process
  }

  /**
   * `spawn`, then waits for the log line that ends the start. This requires the log level `info`.
   * @throws Error with the output if the process ends instead
   */
  start(changes: StartOptions = {}): Promise<LogLine> {
    const server = this.spawn(changes)
    const isLast = ({ msg }: LogLine): boolean => msg === 'ready' || msg === 'started, but not registered'
    return server.reached(() => server.log().find(isLast), 'completing its start')
  }

  /**
   * Stops the process with SIGTERM.
   * @throws Error unless its exit code is 0
   */
  async stop(): Promise<void> {
    const server = this.process
    if ((await server.stop('SIGTERM')).code === 0) return
    throw new Error(`${this.address} did not stop cleanly (${JSON.stringify(server.exit)}): ${server.tail}`)
  }

  /** Ends the process with SIGKILL, if it runs. */
  async kill(): Promise<void> {
    await this.#process?.stop('SIGKILL')
  }

  /** `stop`, then `start`. With `main`, this is an upgrade or a rollback. */
  async restart(changes: StartOptions = {}): Promise<void> {
    await this.stop()
    await this.start(changes)
  }

  /** Status code and reason of a readiness route. */
  async readiness(
    path: '/readyz' | '/readyz/in-sync' = '/readyz',
  ): Promise<{ status: number; reason: string }> {
    const response = await fetch(`http://${this.host}:${this.ports.http}${path}`)
    const body = (await response.json()) as { reason?: string }
    return { status: response.status, reason: body.reason ?? '' }
  }
}

/** Converts settings to command line flags. */
export function flagsOf(settings: Settings): string[] {
  return Object.entries(settings).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${flagName(name)}`, String(value)],
  )
}
