import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { flagsOf } from '../harness/broker-process.ts'
import { ServerProcess } from '../harness/server-process.ts'
import type { TestEnd } from '../harness/test-end.ts'

const run = promisify(execFile)

/** The super user. Signs the requests of this test. */
export const ROOT = { accessKey: 'root', secretKey: 'root-secret' } as const

/** The built program of a checkout, running as a separate process on free loopback ports. */
export class ReleasedProgram {
  /** `host:port` of its NameServer. */
  readonly namesrv: string
  readonly #main: string
  readonly #server: ServerProcess

  private constructor(main: string, server: ServerProcess, namesrv: string) {
    this.#main = main
    this.#server = server
    this.namesrv = namesrv
  }

  /**
   * Starts the program on a store.
   * @throws Error with its output if it ends
   */
  static async start(
    ending: TestEnd,
    checkout: string,
    dir: string,
    settings: Readonly<Record<string, string>>,
  ): Promise<ReleasedProgram> {
    const main = join(checkout, 'dist/program/main.js')
    const flags = { ...settings, storePathRootDir: dir, namesrvPort: '0', listenPort: '0', httpPort: '0' }
    const user = JSON.stringify({ username: ROOT.accessKey, password: ROOT.secretKey })
    const environment = { TERNMQ_INIT_AUTHENTICATION_USER: user }
    const server = new ServerProcess(ending, ['start', ...flagsOf(flags)], { main, environment })
    const { clients } = await server.logged('ready')
    return new ReleasedProgram(main, server, String(clients).replace('NAMESRV_ADDR=', ''))
  }

  /**
   * Runs a command of its command line as super user.
   * @throws Error if the command fails
   */
  async run(...words: readonly string[]): Promise<unknown> {
    const env = { TERNMQ_ACCESS_KEY: ROOT.accessKey, TERNMQ_SECRET_KEY: ROOT.secretKey }
    const { stdout } = await run(process.execPath, [this.#main, '-n', this.namesrv, ...words, '--json'], {
      env: { PATH: process.env.PATH, ...env },
    })
    return JSON.parse(stdout)
  }

  /** @returns once the process has ended */
  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    await this.#server.stop(signal)
  }
}
