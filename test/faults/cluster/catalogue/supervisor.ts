import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { PORT_DISTANCE } from '#ternmq/protocol/catalogue/machines.ts'
import type { Settings } from '../../../harness/broker-process.ts'
import { ServerProcess } from '../../../harness/server-process.ts'
import { AMQP_PORT } from '../../../simulation/queues/topology.ts'
import type { Lab } from '../../lab.ts'
import type { SmallDisk } from '../../small-disk.ts'
import { pathOf } from '../../tool.ts'
import type { Machine } from '../network.ts'

export const ROOT = { accessKey: 'root', secretKey: 'secret-of-root' } as const

/** The same on all machines. */
export const PORTS = {
  namesrvPort: 9876,
  listenPort: 10_911,
  grpcServerPort: 8081,
  kafkaListenPort: 9092,
  amqpListenPort: AMQP_PORT,
  mqttListenPort: 1883,
  stompListenPort: 61_613,
  openwireListenPort: 61_616,
} as const

const COMMON = {
  ...PORTS,
  authenticationEnabled: true,
  authorizationEnabled: true,
  initAuthenticationUser: JSON.stringify({ username: ROOT.accessKey, password: ROOT.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify({ accessKey: 'inner', secretKey: 'secret-of-inner' }),
  haSecret: 'a secret of the fault tests',
  mappedFileSizeCommitLog: 1024 * 1024,
  raftLingerMs: 5000,
}

/** A `ternmq start` with users, in its own network namespace. */
export class Supervisor {
  readonly name: string
  readonly machine: Machine
  readonly store: string
  /** Undefined if the store is in a plain folder. */
  readonly disk: SmallDisk | undefined
  readonly #spawn: () => ServerProcess
  #process: ServerProcess | undefined

  constructor(
    lab: Lab,
    name: string,
    machine: Machine,
    args: readonly string[],
    settings: Settings,
    disk?: SmallDisk,
  ) {
    const dir = lab.newDir(name)
    const file = join(dir, 'machine.conf')
    this.name = name
    this.machine = machine
    this.disk = disk
    this.store = join(disk?.dir ?? dir, 'store')
    const all = {
      ...COMMON,
      machineName: name,
      bindAddress: machine.host,
      storePathRootDir: this.store,
      ...settings,
    }
    const lines = Object.entries(all).map(([key, value]) => `${key}=${value}\n`)
    writeFileSync(file, lines.join(''), { mode: 0o600 })
    const options = { prefix: machine.prefix, logPath: join(dir, 'machine.log') }
    this.#spawn = () => {
      const server = new ServerProcess(lab.cleanup, ['start', '-c', file, ...args], options)
      lab.cleanup.after(() => this.kill())
      return server
    }
  }

  /** `host:port` of a member for clients. */
  addressOf(slot: number): string {
    return `${this.machine.host}:${PORTS.listenPort + PORT_DISTANCE * slot}`
  }

  /** @param waits until it is ready, which needs a leader in each group */
  async start({ waits = true } = {}): Promise<void> {
    this.#process = this.#spawn()
    if (waits) await this.#process.logged('ready', 'clients')
  }

  async stop(): Promise<void> {
    const ended = await this.#process?.stop('SIGTERM')
    if (ended?.code !== 0) throw new Error(`${this.name} did not stop cleanly: ${this.#process?.tail}`)
  }

  /** Kills the supervisor and its members. */
  async kill(): Promise<void> {
    await this.#process?.killWithChildren()
  }

  /** @returns the process that listens at an address of this machine */
  async pidAt(address: string): Promise<number | undefined> {
    const [program = '', ...args] = [
      ...(this.machine.prefix ?? []),
      pathOf('ss') ?? 'ss',
      '-Hltnp',
      'src',
      address,
    ]
    const { stdout } = await promisify(execFile)(program, args)
    return Number(/pid=(\d+)/.exec(stdout)?.[1]) || undefined
  }
}
