import assert from 'node:assert/strict'
import { eventually } from './eventually.ts'
import { freePorts, type Ports } from './free-ports.ts'
import { ServerProcess } from './server-process.ts'
import { TestCli } from './test-cli.ts'
import { type TestEnd, testFolder } from './test-end.ts'

/** A `ternmq start` whose store and ports stay the same at each start. It has ports for four members. */
export class TestMachine {
  readonly dir: string
  readonly ports: Ports
  readonly namesrv: string
  readonly cli: TestCli
  readonly #t: TestEnd
  #server: ServerProcess | undefined

  static async create(t: TestEnd): Promise<TestMachine> {
    return new TestMachine(t, await freePorts({ brokerCount: 4 }))
  }

  private constructor(t: TestEnd, ports: Ports) {
    this.#t = t
    // its members must have ended before their folder is deleted
    t.after(() => this.#server?.stop('SIGTERM'))
    this.dir = testFolder(t)
    this.ports = ports
    this.namesrv = `127.0.0.1:${ports.namesrv}`
    this.cli = new TestCli(this)
  }

  get server(): ServerProcess {
    return this.#server ?? assert.fail('the machine has not started')
  }

  /** The groups of the processes that its present run has started. */
  get startedGroups(): string[] {
    const lines = this.server.log().filter(({ msg }) => /^(shard|member) started$/.test(msg))
    return lines.map(({ group }) => String(group)).sort()
  }

  /** Stops the present run, starts the next, and waits until `/readyz` succeeds. */
  async start(...options: string[]): Promise<void> {
    const { broker, grpc, namesrv } = this.ports
    await this.stop()
    const ports = [`namesrvPort=${namesrv}`, `listenPort=${broker}`, `grpcServerPort=${grpc}`, 'httpPort=0']
    this.#server = new ServerProcess(this.#t, [
      'start',
      ...ports,
      `storePathRootDir=${this.dir}`,
      'raftLingerMs=0',
      ...options,
    ])
    await this.server.reached(async () => (await this.problem()) === '', 'readiness')
  }

  async stop(): Promise<void> {
    if (this.#server) assert.equal((await this.#server.stop('SIGTERM')).code, 0, this.#server.tail)
  }

  /** Returns the reason of `/readyz`; empty if it is ready. */
  async problem(): Promise<string> {
    const { http } = await this.server.logged('ready', 'clients')
    const response = await fetch(`http://127.0.0.1:${(http as { port: number }).port}/readyz`)
    return ((await response.json()) as { reason?: string }).reason ?? ''
  }

  /** Runs a command that must succeed, and returns its output. */
  async run(line: string): Promise<string> {
    const { error, exitCode, out } = await this.cli.run(...line.split(' '))
    assert.equal(exitCode, 0, `${line}: ${error}${out}${this.server.tail}`)
    return out
  }

  /** Starts an operation as soon as the keeper can plan it. */
  async operate(line: string): Promise<string> {
    await eventually(() => this.run(`cluster ${line} --dry-run`))
    return this.run(`cluster ${line}`)
  }
}
