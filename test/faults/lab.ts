import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { messageOf } from '#ternmq/base/errors.ts'
import { type Client, connect } from '#ternmq/client/index.ts'
import { type BrokerOptions, BrokerProcess } from '../harness/broker-process.ts'
import type { Report } from '../harness/report.ts'
import { Ending } from '../harness/test-end.ts'

export interface LabOptions {
  /** Number of repetitions. Default: each suite has its own. */
  readonly cycles: number | undefined
  /** Whether to keep the directories. */
  readonly isKept: boolean
  readonly report: Report
}

/**
 * Provides directories, brokers and clients for the suites, reports their checks, and removes
 * everything at the end.
 */
export class Lab {
  readonly cleanup = new Ending()
  /** Directory of this run. */
  readonly dir: string
  readonly #options: LabOptions
  readonly #clients = new Set<Client>()
  #suite = ''
  #nextNumber = 1

  constructor(options: LabOptions) {
    this.#options = options
    this.dir = mkdtempSync(join(tmpdir(), 'ternmq-faults-'))
    if (!options.isKept) this.cleanup.after(() => rmSync(this.dir, { recursive: true, force: true }))
  }

  /** Returns the number of repetitions. */
  cycles(fallback: number): number {
    return this.#options.cycles ?? fallback
  }

  /** Runs a suite. An error outside of its checks counts as a failed check. */
  async run(name: string, suite: (lab: Lab) => Promise<void>): Promise<void> {
    this.#suite = name
    try {
      await suite(this)
    } catch (error) {
      this.#options.report.fail(`${name} aborted`, error)
    } finally {
      await Promise.all([...this.#clients].map((client) => this.close(client)))
    }
  }

  /** Runs a check. It has passed if `work` resolves, with figures to print. */
  async check(title: string, work: () => Promise<string>): Promise<void> {
    await this.passes(title, work)
  }

  /** Runs a check that later ones depend on. */
  passes(title: string, work: () => Promise<unknown>): Promise<boolean> {
    return this.#options.report.check(`${this.#suite} ${title}`, work)
  }

  skip(title: string, reason: string): void {
    this.#options.report.skip(`${this.#suite} ${title}`, reason)
  }

  /** Stops and removes all that the suites have started so far. */
  async cleanUp(): Promise<void> {
    await this.cleanup.run().catch((error) => process.stderr.write(`${messageOf(error)}\n`))
  }

  /** Creates an empty directory. */
  newDir(name: string): string {
    const dir = join(this.dir, `${this.#suite}-${this.#nextNumber++}-${name}`)
    mkdirSync(dir)
    return dir
  }

  /** Starts a broker; see `BrokerProcess.start`. */
  broker(options: Omit<BrokerOptions, 'logPath'>): Promise<BrokerProcess> {
    const logPath = join(this.dir, `${this.#suite}-${this.#nextNumber++}-broker.log`)
    return BrokerProcess.start(this.cleanup, { ...options, logPath })
  }

  /** Connects a new client. It is closed at the end of the suite at the latest. */
  async client(broker: BrokerProcess): Promise<Client> {
    const client = await connect({ namesrv: broker.namesrv })
    this.#clients.add(client)
    return client
  }

  /** Closes a client, with a short timeout as the broker may be down. */
  async close(client: Client): Promise<void> {
    this.#clients.delete(client)
    await client.close({ drainMs: 200 })
  }
}
