import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { type BrokerOptions, BrokerProcess } from '../../test/harness/broker-process.ts'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { type AllPorts, portSettings } from '../peer/all-protocols.ts'
import { poll } from '../peer/interruption.ts'
import { MemoryProbe } from '../soak/memory-probe.ts'
import type { MemorySample } from '../soak/memory-sample.ts'
import {
  CPU_MS_MIN,
  IS_PROFILED,
  PROBE_SIGNAL,
  RECORD_FILE,
  type Turn,
  type TurnRecord,
} from '../turns/turn-record.ts'
import type { Watched } from './watchdog-thread.ts'

export interface SmallOptions extends Pick<BrokerOptions, 'command' | 'main' | 'settings'> {
  readonly limitMiB: number
  readonly storeParent: string
  readonly ports: AllPorts
}

const ERROR_LEVEL = 50
const KEPT_TURN_MS = 3
const METRICS_MS_MAX = 30_000

/** A broker with all ports that sees a machine of `limitMiB`, and is killed if it uses more. */
export class SmallBroker {
  readonly ports: AllPorts
  readonly server: BrokerProcess
  readonly #limitMiB: number
  readonly #memory: MemoryProbe
  readonly #turnsFile: string
  #peak: Float64Array = new Float64Array(1)

  private constructor(server: BrokerProcess, { limitMiB, ports }: SmallOptions, dir: string) {
    this.server = server
    this.ports = ports
    this.#limitMiB = limitMiB
    this.#memory = new MemoryProbe(join(dir, 'memory'))
    this.#turnsFile = join(dir, 'turns.json')
  }

  static async create(t: TestEnd, options: SmallOptions): Promise<SmallBroker> {
    const dir = testFolder(t, options.storeParent)
    const server = await BrokerProcess.create(t, {
      ...options,
      dir: join(dir, 'store'),
      // otherwise the first imported user would lock out the quiet MQTT client
      settings: { ...portSettings(options.ports), mqttAllowAnonymous: 'true', ...options.settings },
      prefix: smallMachine(join(dir, 'meminfo'), options.limitMiB),
      logPath: join(dir, 'broker.log'),
    })
    return new SmallBroker(server, options, dir)
  }

  get pid(): number {
    return this.server.process.pid ?? Number.NaN
  }

  /** The highest anonymous memory since the last start. */
  get peakMiB(): number {
    return this.#peak[0] ?? 0
  }

  /** Why the process has ended. Undefined while it runs, and after a clean stop. */
  get death(): string | undefined {
    const { exit, stdout, tail } = this.server.process
    if (!exit || exit.code === 0) return undefined
    if (this.peakMiB > this.#limitMiB) return 'killed above the limit'
    return /FATAL ERROR.*/.exec(stdout)?.[0] ?? `ended with ${exit.code ?? exit.signal}: ${tail.slice(-300)}`
  }

  /** The errors in the log since the last start. */
  get errors(): string[] {
    const lines = this.server.process.log().filter(({ level }) => level >= ERROR_LEVEL)
    return lines.map((line) => JSON.stringify({ ...line, time: undefined }))
  }

  /** @throws Error if the process ends before it is ready */
  async start(): Promise<void> {
    const { environment, nodeArgs } = this.#memory.options
    const starting = this.server.start({
      nodeArgs: [...nodeArgs, '--import', new URL('../turns/probe.js', import.meta.url).href],
      environment: {
        ...environment,
        [RECORD_FILE]: this.#turnsFile,
        [CPU_MS_MIN]: String(KEPT_TURN_MS),
        [IS_PROFILED]: process.env[IS_PROFILED],
      },
    })
    this.#peak = new Float64Array(new SharedArrayBuffer(8))
    const workerData: Watched = { pid: this.pid, limitMiB: this.#limitMiB, peak: this.#peak }
    new Worker(new URL('watchdog-thread.js', import.meta.url), { workerData }).unref()
    await starting
  }

  beginTurns(): void {
    rmSync(this.#turnsFile, { force: true })
    this.server.process.signal(PROBE_SIGNAL)
  }

  /** Returns the longer turns since `beginTurns`, or none if the process has ended. */
  async endTurns(): Promise<readonly Turn[]> {
    this.server.process.signal(PROBE_SIGNAL)
    const isThere = (): boolean => existsSync(this.#turnsFile)
    await poll(() => isThere() || !this.server.isAlive, {
      what: 'the record of the turns',
      withinMs: 120_000,
    })
    return isThere() ? (JSON.parse(readFileSync(this.#turnsFile, 'utf8')) as TurnRecord).turns : []
  }

  /** Collects the garbage of the broker. @throws Error if it has ended */
  sample(): Promise<MemorySample> {
    const check = (): void => {
      if (!this.server.isAlive) throw new Error('the broker has ended')
    }
    check()
    return this.#memory.sample(this.pid, { check })
  }

  /** The values of a metric by their label `kind`, which is empty if the metric has none. */
  async metric(name: string): Promise<Map<string, number>> {
    const signal = AbortSignal.timeout(METRICS_MS_MAX)
    const page = await (await fetch(`http://127.0.0.1:${this.ports.http}/metrics`, { signal })).text()
    const lines = page.matchAll(new RegExp(`^${name}(\\{.*\\})? (\\S+)$`, 'gm'))
    return new Map(
      Array.from(lines, ([, labels = '', value]) => [/kind="(.*?)"/.exec(labels)?.[1] ?? '', Number(value)]),
    )
  }
}

/**
 * Returns the words before a command that give it its own /proc/meminfo. Node.js sizes its heap from
 * that file as it does from the limit of a container.
 */
function smallMachine(path: string, limitMiB: number): string[] {
  const real = readFileSync('/proc/meminfo', 'utf8')
  writeFileSync(path, real.replaceAll(/^(Mem(?:Total|Free|Available)):.*/gm, `$1: ${limitMiB * 1024} kB`))
  const asRoot = process.getuid?.() === 0 ? [] : ['--map-root-user']
  return ['unshare', '--mount', ...asRoot, 'sh', '-c', 'mount --bind "$0" /proc/meminfo && exec "$@"', path]
}
