import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { freePorts, type Ports } from '../harness/free-ports.ts'
import type { Cleanup } from './cleanup.ts'
import { commandElsewhere, commandWithVolume, type Elsewhere, innerPidOf, type Volume } from './elsewhere.ts'

/** Path of the built command. */
export const MAIN = join(dirname(fileURLToPath(import.meta.url)), '../../program/main.js')

/** Maximum duration of a start. */
const START_MS_MAX = 60_000

export interface BrokerProcessOptions {
  /** Directory of the store. */
  readonly dir: string
  readonly settings?: Readonly<Record<string, string>>
  /** Default: `start`, which runs NameServer and broker. */
  readonly command?: 'start' | 'broker' | 'namesrv'
  /** Ports of a previous process. Default: free ports. */
  readonly ports?: Ports
  /** Default: this machine, without a container. */
  readonly place?: Elsewhere | undefined
  /** Runs the broker in a container with this volume. */
  readonly volume?: Volume
  /** Command that runs the broker in another network. */
  readonly prefix?: readonly [string, ...string[]] | undefined
  /** Additional arguments. */
  readonly args?: readonly string[]
  /** File for everything that the process prints. */
  readonly logPath: string
}

/** A line of the broker's log. */
export interface LogLine {
  readonly level: number
  readonly msg: string
  readonly [name: string]: unknown
}

/** The built server in its own process. */
export class BrokerProcess {
  readonly ports: Ports
  /** Duration of the start, as logged by the broker. */
  startMs = 0
  /** Set when the process has ended. */
  exit: { readonly code: number | null; readonly signal: string | null } | undefined
  readonly #child: ChildProcess
  readonly #exited: Promise<void>
  readonly #logPath: string
  readonly #isElsewhere: boolean

  private constructor(child: ChildProcess, ports: Ports, { logPath, place, volume }: BrokerProcessOptions) {
    this.#child = child
    this.#isElsewhere = place !== undefined || volume !== undefined
    this.ports = ports
    this.#logPath = logPath
    this.#exited = new Promise((resolve) => {
      child.once('exit', (code, signal) => {
        this.exit = { code, signal }
        resolve()
      })
    })
  }

  /**
   * Starts the process and waits until it is ready.
   * @throws Error if it ends instead, or is not ready in time
   */
  static async start(cleanup: Cleanup, options: BrokerProcessOptions): Promise<BrokerProcess> {
    const { command: verb = 'start', dir, settings = {}, logPath } = options
    const ports = options.ports ?? (await freePorts())
    const flags = {
      storePathRootDir: dir,
      httpPort: ports.http,
      ...(verb !== 'broker' && { namesrvPort: ports.namesrv }),
      ...(verb !== 'namesrv' && { listenPort: ports.broker, grpcServerPort: 0 }),
    }
    const given = Object.entries({ ...flags, ...settings }).flatMap(([name, value]) => [
      flagOf(name),
      String(value),
    ])
    const log = openSync(logPath, 'w')
    const command = [process.execPath, MAIN, verb, ...given, ...(options.args ?? [])] as const
    const [program, ...rest] = placed(options, command)
    const child = spawn(program, rest, { stdio: ['ignore', log, log] })
    closeSync(log)
    const broker = new BrokerProcess(child, ports, options)
    const removeStep = cleanup.add(() => broker.kill())
    void broker.#exited.then(removeStep)
    await broker.#untilReady()
    return broker
  }

  /** `host:port` of the NameServer. */
  get namesrv(): string {
    return `127.0.0.1:${this.ports.namesrv}`
  }

  get isAlive(): boolean {
    return this.exit === undefined
  }

  /** All lines of the log. */
  log(): LogLine[] {
    return this.#output()
      .split('\n')
      .filter((line) => line.startsWith('{'))
      .map((line) => JSON.parse(line) as LogLine)
  }

  signal(name: 'SIGSTOP' | 'SIGCONT' | 'SIGTERM'): void {
    const { pid } = this.#child
    if (this.#isElsewhere && pid !== undefined) process.kill(innerPidOf(pid), name)
    else this.#child.kill(name)
  }

  /** Kills it with SIGKILL. */
  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#exited
  }

  /**
   * Stops the process with SIGTERM.
   * @returns the duration in milliseconds
   * @throws Error unless its exit code is 0
   */
  async stop(): Promise<number> {
    const beganMs = performance.now()
    this.signal('SIGTERM')
    await this.#exited
    if (this.exit?.code !== 0)
      throw new Error(`the broker did not stop cleanly (${JSON.stringify(this.exit)}): ${this.#lastLines()}`)
    return Math.round(performance.now() - beganMs)
  }

  /** Status code and reason that `/readyz` returns. */
  async readiness(): Promise<{ status: number; reason: string }> {
    const response = await fetch(`http://127.0.0.1:${this.ports.http}/readyz`)
    const body = (await response.json()) as { reason?: string }
    return { status: response.status, reason: body.reason ?? '' }
  }

  async #untilReady(): Promise<void> {
    const beganMs = performance.now()
    while (!this.#output().includes('"msg":"ready"')) {
      if (this.exit)
        throw new Error(`the broker ended with ${JSON.stringify(this.exit)}: ${this.#lastLines()}`)
      if (performance.now() - beganMs > START_MS_MAX) {
        await this.kill()
        throw new Error(`the broker was not ready within ${START_MS_MAX} ms: ${this.#lastLines()}`)
      }
      await pause(10)
    }
    const ready = this.log().find(({ msg }) => msg === 'ready')
    this.startMs = Number(ready?.startMs)
  }

  /** Everything that the process has printed. */
  #output(): string {
    return readFileSync(this.#logPath, 'utf8')
  }

  #lastLines(): string {
    const output = this.#output()
    const plain = output.split('\n').filter((line) => line !== '' && !line.startsWith('{'))
    return (plain.length > 0 ? plain.join('\n') : output).slice(-2000).trim()
  }
}

/** Returns the command that starts the server at the requested place. */
function placed(
  { logPath, place, prefix, volume }: BrokerProcessOptions,
  command: readonly [string, ...string[]],
): readonly [string, ...string[]] {
  if (prefix) return [...prefix, ...command]
  if (volume) return commandWithVolume(volume, command)
  return place ? commandElsewhere(place, `${logPath}.kernel`, command) : command
}

function flagOf(name: string): string {
  return `--${name.replace(/([A-Z])/g, (letter) => `-${letter.toLowerCase()}`)}`
}
