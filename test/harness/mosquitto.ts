import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { CACHE, installFromConda } from './conda.ts'
import { accepts, freePorts, type Ports } from './free-ports.ts'
import { ServerProcess } from './server-process.ts'
import { type TestEnd, testFolder } from './test-end.ts'

export const MOSQUITTO_VERSION = '2.0.20'

const INSTALLED = join(CACHE, `mosquitto-${MOSQUITTO_VERSION}`)

export interface MosquittoOptions {
  /** Lines of mosquitto.conf. Default: anonymous clients, `TCP_NODELAY`, and Mosquitto's own defaults. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Lines for the end of mosquitto.conf, such as those of a bridge. */
  readonly lines?: readonly string[]
  /** Paths of PEM files, which open `tlsPort`, and further lines for that listener. */
  readonly tls?: { readonly cert: string; readonly key: string; readonly lines?: readonly string[] }
  /** Directory for data and the log. Default: a temporary one. */
  readonly dir?: string
}

/** Installs Mosquitto and its clients from conda-forge, unless the cache has them. This build has no WebSocket. */
export function installMosquitto(): Promise<void> {
  return installFromConda(`mosquitto=${MOSQUITTO_VERSION}`, INSTALLED)
}

/** Path of a program such as `mosquitto_pub`, after `installMosquitto`. */
export function mosquittoTool(name: 'pub' | 'sub' | 'rr' | 'passwd'): string {
  return join(INSTALLED, 'bin', `mosquitto_${name}`)
}

/** The real Mosquitto on free loopback ports. It is killed at the end of the test. */
export class Mosquitto {
  readonly port: number
  readonly tlsPort: number
  readonly dir: string
  readonly #t: TestEnd
  #process: ServerProcess | undefined

  private constructor(t: TestEnd, ports: Ports, dir: string | undefined) {
    this.#t = t
    this.port = ports.broker
    this.tlsPort = ports.spare
    this.dir = dir ?? testFolder(t)
  }

  static async start(t: TestEnd, options: MosquittoOptions = {}): Promise<Mosquitto> {
    await installMosquitto()
    const server = new Mosquitto(t, await freePorts(), options.dir)
    await server.#configure(options)
    await server.start()
    return server
  }

  get url(): string {
    return `mqtt://127.0.0.1:${this.port}`
  }

  /** The latest run. */
  get process(): ServerProcess {
    return this.#process ?? assert.fail('Mosquitto was never started')
  }

  /** Starts the server again after `stop`, with the same ports and data. */
  async start(): Promise<void> {
    this.#process = new ServerProcess(this.#t, ['-c', 'mosquitto.conf'], {
      argv: [join(INSTALLED, 'sbin/mosquitto')],
      cwd: this.dir,
      logPath: join(this.dir, 'mosquitto.log'),
    })
    await this.#process.reached(() => accepts(this.port), 'listening')
  }

  /** With the setting `persistence`, Mosquitto saves its sessions and retained messages now. */
  async stop(): Promise<void> {
    await this.process.stop('SIGTERM')
  }

  async #configure({ lines = [], settings, tls }: MosquittoOptions): Promise<void> {
    // as root, Mosquitto would change to a user that cannot read the directory
    const general = { user: userInfo().username, allow_anonymous: true, set_tcp_nodelay: true, ...settings }
    const all = [
      ...Object.entries(general).map(([name, value]) => `${name} ${value}`),
      ...(tls ? [`listener ${this.tlsPort} 127.0.0.1`, `certfile ${tls.cert}`, `keyfile ${tls.key}`] : []),
      ...(tls?.lines ?? []),
      `listener ${this.port} 127.0.0.1`,
      ...lines,
    ]
    await mkdir(this.dir, { recursive: true })
    await writeFile(join(this.dir, 'mosquitto.conf'), `${all.join('\n')}\n`)
  }
}
