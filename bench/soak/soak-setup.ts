import { existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { type Client, connect, type Host } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { HangError, within } from '../../test/harness/within.ts'
import { logProgress } from '../measure/report.ts'
import { interrupted, pause } from '../peer/interruption.ts'
import { MeasuredServer } from '../peer/measured-server.ts'
import type { ServerPlan } from '../peer/server-plan.ts'
import type { ServerCommand } from '../peer/server-processes.ts'
import { ternmqGroupPlan, ternmqPlan } from '../peer/ternmq.ts'
import { diskBytes } from './disk-bytes.ts'
import { MemoryProbe, SAMPLE_MS_MAX } from './memory-probe.ts'
import type { MemorySample } from './memory-sample.ts'
import { SoakCycle } from './soak-cycle.ts'

export const SETUPS = ['single', 'replicas', 'raft'] as const

/** Options of a setup. */
export interface SetupOptions {
  readonly storeParent: string
  /** `main.js` of another build. */
  readonly program: string | undefined
  readonly isShort: boolean
}

/** Each call of the client has a much shorter limit of its own. So reaching these is a fault, also on a busy machine. */
const CALL_MS_MAX = 120_000
const CYCLE_MS_MAX = 300_000

/** Caches and files are small, so that they are full after the warm-up. Only the bench lets the log expire. */
const BROKER_FLAGS = Object.entries({
  'enable-property-filter': 'true',
  'message-delay-level': Array(18).fill('1s').join(' '),
  'dedup-window-ms': 1000,
  'dedup-keys-max': 1000,
  'max-message-size': 16_384,
  'mapped-file-size-commit-log': 131_072,
  'mapped-file-size-consume-queue': 6000,
  'max-hash-slot-num': 1000,
  'max-index-num': 1000,
  'tail-memory-bytes': 2 * 2 ** 20,
  'cache-memory-bytes': 2 ** 20,
  'file-reserved-time': 0,
  'delete-when': (new Date().getHours() + 23) % 24,
  'disk-max-used-space-ratio': 95,
  'disk-space-clean-forcibly-ratio': 95,
  'disk-space-warning-level-ratio': 95,
}).flatMap(([name, value]) => [`--${name}=${value}`])

/** Otherwise V8 adds and drops data about functions for hours, which looks like a leak. */
const STEADY_HEAP_FLAGS = ['--no-opt', '--no-flush-bytecode', '--no-lazy-feedback-allocation']

/** Running servers with a probe in each process, and the long-lived client that works with them. */
export class SoakSetup {
  readonly name: string
  cycleCount = 0
  /** Cycles in which a step has failed, for example by a timeout on a busy machine. */
  failedCount = 0
  readonly #server: MeasuredServer
  readonly #client: Client
  readonly #running = new Set<SoakCycle>()
  #hang: HangError | undefined

  private constructor(name: string, server: MeasuredServer, client: Client) {
    this.name = name
    this.#server = server
    this.#client = client
  }

  /** @throws RangeError for an unknown name */
  static async start(name: string, options: SetupOptions): Promise<SoakSetup> {
    const plan = await planOf(name, options.storeParent)
    const all = plan.commands.map((command) => probed(command, plan, options))
    const commands: ServerPlan['commands'] = [...all.slice(0, -1), all.at(-1) as ServerCommand]
    const server = await MeasuredServer.start({ ...plan, commands })
    for (const command of commands) await plan.processes.awaitPort(command, SAMPLE_MS_MAX)
    const connecting = connect({ namesrv: server.namesrv, ...(options.isShort && { host: hastyHost() }) })
    return new SoakSetup(name, server, await within(CALL_MS_MAX, connecting, () => `${name}: connect()`))
  }

  /** Runs cycles, reads the metrics while they run, and then lets the log expire. */
  async runCycles(count: number, cycleMs: number): Promise<void> {
    const cycles: Promise<void>[] = []
    for (let index = 0; index < count; index++) {
      if (index > 0) await pause(cycleMs)
      cycles.push(this.#runCycle(this.cycleCount++))
    }
    const steps = (): string => Array.from(this.#running, (cycle) => cycle.openSteps).join('; ')
    await within(CYCLE_MS_MAX, Promise.all(cycles), () => `${this.name}: ${steps()}`)
    if (this.#hang) throw this.#hang
    interrupted.throwIfAborted()
    this.#server.plan.processes.check()
    for (const { port, name } of this.#server.plan.commands) {
      if (name === 'namesrv') continue
      const address = `127.0.0.1:${name === 'ternmq' ? await this.#server.brokerPort() : port}`
      const deleting = this.#client.admin
        .ask(address, { code: RequestCode.DELETE_EXPIRED_COMMITLOG })
        .catch((error) => logProgress(`${this.name}: ${name} has not deleted its expired files: ${error}`))
      await within(CALL_MS_MAX, deleting, () => `${this.name}: the deletion of expired files at ${name}`)
    }
  }

  /**
   * Measures all processes.
   * @param snapshot beginning of the paths of heap snapshots to write
   */
  sample(snapshot: string | undefined): Promise<(readonly [string, MemorySample])[]> {
    return Promise.all(
      this.#server.plan.commands.map(async ({ name }) => {
        const sample = await this.#sampleOf(name, snapshot ? `${resolve(snapshot)}-${this.name}-${name}` : '')
        return [`${this.name}: ${name}`, sample] as const
      }),
    )
  }

  /** Kills the servers, because a Raft group takes long to stop, and deletes their stores. */
  async stop(): Promise<void> {
    await within(CALL_MS_MAX, this.#client.close(), () => `${this.name}: client.close()`)
    await this.#server.end('SIGKILL')
    await this.#server.stop()
  }

  async #runCycle(number: number): Promise<void> {
    const { namesrv, plan } = this.#server
    const httpPorts = number % 8 === 0 ? plan.commands.map(httpPortOf) : []
    const cycle = new SoakCycle({ client: this.#client, namesrv, httpPorts, number })
    this.#running.add(cycle)
    try {
      await cycle.run()
    } catch (error) {
      if (error instanceof HangError) this.#hang ??= error
      this.failedCount++
      logProgress(`${this.name}: cycle ${number} has failed: ${error}`)
    } finally {
      this.#running.delete(cycle)
    }
  }

  async #sampleOf(name: string, snapshot: string): Promise<MemorySample> {
    const { processes } = this.#server.plan
    const probe = new MemoryProbe(join(processes.dir, name))
    const sample = await probe.sample(processes.pids(name)[0], { snapshot, check: () => processes.check() })
    const store = join(processes.dir, name === 'ternmq' ? 'store' : name)
    return existsSync(store) ? { ...sample, storeBytes: diskBytes(store, ['commitlog', 'reserve']) } : sample
  }
}

/** A client drops the route of a deleted topic after some periods of 30 s. Here they last 0.4 s. */
function hastyHost(): Host {
  const ignore = (): void => undefined
  const host = realHost({ debug: ignore, info: ignore, warn: ignore, error: ignore })
  const after = host.clock.after.bind(host.clock)
  host.clock.after = (delayMs, callback) => after(delayMs === 30_000 ? 400 : delayMs, callback)
  return host
}

function planOf(name: string, storeParent: string): Promise<ServerPlan> {
  const common = { storeParent, flushDiskType: 'ASYNC_FLUSH', ternmqCommand: undefined } as const
  if (name === 'single') return ternmqPlan(common)
  if (name === 'replicas') return ternmqPlan({ ...common, masterRole: 'ASYNC_MASTER' })
  if (name === 'raft') return ternmqGroupPlan({ label: 'raft', storeParent, raftAckFrom: 'PAGE_CACHE' })
  throw new RangeError(`--setups must be some of ${SETUPS.join(', ')}, got "${name}"`)
}

function probed(command: ServerCommand, { processes }: ServerPlan, options: SetupOptions): ServerCommand {
  const [node = '', program = '', ...words] = command.argv
  const { environment, nodeArgs } = new MemoryProbe(join(processes.dir, command.name)).options
  const argv = [
    ...[node, ...STEADY_HEAP_FLAGS],
    ...[...nodeArgs, options.program ?? program, ...words],
    ...(command.name === 'namesrv' ? [] : BROKER_FLAGS),
  ]
  return { ...command, argv, env: environment }
}

function httpPortOf({ argv, port }: ServerCommand): number {
  const at = argv.indexOf('--http-port')
  if (at >= 0) return Number(argv[at + 1])
  const settings = readFileSync(argv[argv.indexOf('-c') + 1] ?? '', 'utf8')
  return Number(/^httpPort=(\d+)/m.exec(settings)?.[1] ?? port)
}
