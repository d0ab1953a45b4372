import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CACHE, installFromConda } from './conda.ts'
import { accepts, freePorts, type Ports } from './free-ports.ts'
import { ServerProcess } from './server-process.ts'
import { type TestEnd, testFolder } from './test-end.ts'

export const RABBITMQ_VERSION = '4.2.5'

/** The last release with mirrored queues. It is a source of imports. */
export const RABBITMQ_3_VERSION = '3.13.7'

/** Idle schedulers do not spin, as RabbitMQ recommends for shared cores. Erlang's own port is on loopback. */
const ERLANG_FLAGS = '+sbwt none +sbwtdcpu none +sbwtdio none -kernel inet_dist_use_interface {127,0,0,1}'

export interface RabbitmqOptions {
  /** Default: `RABBITMQ_VERSION`. */
  readonly version?: string | undefined
  readonly plugins?: readonly (
    | 'management'
    | 'prometheus'
    | 'consistent_hash_exchange'
    | 'auth_mechanism_ssl'
  )[]
  /** Further lines of rabbitmq.conf. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Numbers of the Erlang application `rabbit` that rabbitmq.conf cannot set. */
  readonly advanced?: Readonly<Record<string, number>>
  /** Paths of PEM files. They open `tlsPort`. */
  readonly tls?: { readonly cert: string; readonly key: string }
  /** Directory for data and logs. Default: a temporary one. */
  readonly dir?: string
}

/** Installs RabbitMQ from conda-forge with micromamba, unless the cache has it. */
export function installRabbitmq(): Promise<void> {
  return install(RABBITMQ_VERSION)
}

export function installRabbitmq3(): Promise<void> {
  return install(RABBITMQ_3_VERSION)
}

function install(version: string): Promise<void> {
  return installFromConda(`rabbitmq-server=${version}`, folderOf(version))
}

function folderOf(version: string): string {
  return join(CACHE, `rabbitmq-${version}`)
}

/** One node of the real RabbitMQ on free loopback ports, with the user `guest`. It is killed at the end of the test. */
export class Rabbitmq {
  readonly port: number
  readonly tlsPort: number
  /** Open with the plugin `management`. */
  readonly managementPort: number
  /** Open with the plugin `prometheus`. */
  readonly metricsPort: number
  readonly dir: string
  readonly #t: TestEnd
  readonly #ports: Ports
  readonly #installed: string
  #process: ServerProcess | undefined

  private constructor(t: TestEnd, ports: Ports, version: string, dir: string | undefined) {
    // a test context runs its steps in order, and the data must outlive the process
    t.after(() => this.kill())
    this.#t = t
    this.#ports = ports
    this.#installed = folderOf(version)
    this.port = ports.broker
    this.tlsPort = ports.spare
    this.managementPort = ports.http
    this.metricsPort = ports.grpc
    this.dir = dir ?? testFolder(t)
  }

  static async start(t: TestEnd, options: RabbitmqOptions = {}): Promise<Rabbitmq> {
    const { dir, version = RABBITMQ_VERSION } = options
    await install(version)
    const node = new Rabbitmq(t, await freePorts(), version, dir)
    await node.#configure(options)
    // otherwise RabbitMQ starts Erlang's port mapper as a daemon, which outlives the test
    const mapper = node.#spawn('bin/epmd')
    await mapper.reached(() => accepts(node.#ports.namesrv), 'listening')
    await node.start()
    return node
  }

  get url(): string {
    return `amqp://guest:guest@127.0.0.1:${this.port}`
  }

  /** The Erlang VM of the latest run. */
  get process(): ServerProcess {
    return this.#process ?? assert.fail('RabbitMQ was never started')
  }

  /** Starts the node again after `kill`, with the same ports and data. */
  async start(): Promise<void> {
    this.#process = this.#spawn('lib/rabbitmq/sbin/rabbitmq-server')
    await this.#process.printed(/Starting broker\.\.\..* completed with/s)
  }

  async kill(): Promise<void> {
    await this.#process?.stop('SIGKILL')
  }

  async #configure({ advanced = {}, plugins = [], settings, tls }: RabbitmqOptions): Promise<void> {
    const lines = Object.entries({
      'listeners.tcp.1': `127.0.0.1:${this.port}`,
      'distribution.listener.interface': '127.0.0.1',
      ...(plugins.includes('management') && {
        'management.tcp.ip': '127.0.0.1',
        'management.tcp.port': this.managementPort,
      }),
      ...(plugins.includes('prometheus') && {
        'prometheus.tcp.ip': '127.0.0.1',
        'prometheus.tcp.port': this.metricsPort,
      }),
      ...(tls && {
        'listeners.ssl.1': `127.0.0.1:${this.tlsPort}`,
        'ssl_options.certfile': tls.cert,
        'ssl_options.keyfile': tls.key,
      }),
      ...settings,
    }).map(([name, value]) => `${name} = ${value}\n`)
    await mkdir(this.dir, { recursive: true })
    await writeFile(join(this.dir, 'rabbitmq.conf'), lines.join(''))
    const terms = Object.entries(advanced).map((term) => `{${term}}`)
    await writeFile(join(this.dir, 'advanced.config'), `[{rabbit, [${terms}]}].\n`)
    await writeFile(join(this.dir, 'plugins'), `[${plugins.map((name) => `rabbitmq_${name}`)}].\n`)
  }

  #spawn(program: string): ServerProcess {
    const { dir } = this
    const environment = {
      PATH: `${join(this.#installed, 'bin')}:${process.env.PATH}`,
      HOME: dir,
      LANG: 'C.UTF-8',
      ERL_EPMD_ADDRESS: '127.0.0.1',
      ERL_EPMD_PORT: `${this.#ports.namesrv}`,
      RABBITMQ_DIST_PORT: `${this.#ports.raft}`,
      RABBITMQ_NODENAME: 'rabbit@localhost',
      RABBITMQ_CONFIG_FILE: join(dir, 'rabbitmq.conf'),
      RABBITMQ_ADVANCED_CONFIG_FILE: join(dir, 'advanced.config'),
      RABBITMQ_ENABLED_PLUGINS_FILE: join(dir, 'plugins'),
      RABBITMQ_MNESIA_BASE: join(dir, 'data'),
      RABBITMQ_LOG_BASE: join(dir, 'log'),
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: ERLANG_FLAGS,
      // makes the start script replace itself with the VM, so that signals and the process id refer to the VM
      RUNNING_UNDER_SYSTEMD: 'true',
    }
    return new ServerProcess(this.#t, [], { argv: [join(this.#installed, program)], environment, cwd: dir })
  }
}
