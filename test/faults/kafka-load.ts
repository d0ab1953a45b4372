import { join } from 'node:path'
import { until } from '../harness/eventually.ts'
import { interop, type Program } from './cluster/interop.ts'
import type { Lab } from './lab.ts'

const WAIT_MS_MAX = 120_000

/** See test/kafka/suites/fault-ledger.mjs. */
interface Ledger {
  readonly counts: Readonly<Record<'acked' | 'copied' | 'committed', number>>
  readonly isRead: boolean
  take(line: string): void
  audit(options: { keepsTables: boolean }): void
}

/** Programs with librdkafka: the load of the Kafka suite `faults`, and compacted_load.py. */
export class KafkaLoad {
  /** Failed fetches, commits and transactions. */
  readonly errors: string[] = []
  readonly #lab: Lab
  readonly #ledger: Ledger
  readonly #bootstrap: string
  readonly #programs = new Map<string, Program>()
  /** Lines of the compacted load, without `stored`. */
  readonly #answers: string[] = []
  #storedCount = 0

  private constructor(lab: Lab, ledger: Ledger, bootstrap: string) {
    this.#lab = lab
    this.#ledger = ledger
    this.#bootstrap = bootstrap
  }

  static install(logDir: string): Promise<void> {
    return interop.installVenv(logDir, inTests('kafka/python'))
  }

  /** Starts fault_load.py alone. @param args its optional arguments */
  static async startNumbers(lab: Lab, bootstrap: string, args: readonly string[] = []): Promise<KafkaLoad> {
    await KafkaLoad.install(lab.dir)
    const { FaultLedger }: { FaultLedger: new () => Ledger } = await import(
      inTests('kafka/suites/fault-ledger.mjs')
    )
    const ledger = new FaultLedger()
    const load = new KafkaLoad(lab, ledger, bootstrap)
    const take = (line: string): void => {
      if (/^(error|aborted) /.test(line)) load.errors.push(`${new Date().toISOString()} ${line}`)
      ledger.take(line)
    }
    load.#run('numbers', 'kafka/python/fault_load.py', take, args)
    await load.until('the first send', () => ledger.counts.acked > 0)
    return load
  }

  static async start(lab: Lab, bootstrap: string): Promise<KafkaLoad> {
    const load = await KafkaLoad.startNumbers(lab, bootstrap)
    load.#run('compacted', 'faults/compacted_load.py', (line) => {
      if (line === 'stored') load.#storedCount++
      else load.#answers.push(line)
    })
    await load.progress()
    return load
  }

  /** Waits until each client has succeeded some more times. */
  async progress(): Promise<void> {
    const { counts } = this.#ledger
    const [before, stored] = [{ ...counts }, this.#storedCount]
    for (const kind of ['acked', 'copied', 'committed'] as const)
      await this.until(`more lines "${kind}"`, () => counts[kind] >= before[kind] + 3)
    if (this.#programs.has('compacted'))
      await this.until('commits in the compacted topic', () => this.#storedCount >= stored + 10)
  }

  /** Leaves a transaction open in the compacted topic, and sends records after it that need not be kept. */
  async abandon(): Promise<void> {
    this.#programs.get('compacted')?.write('abandon')
    await this.until('an open transaction', () => this.#answers.includes('abandoned'))
  }

  /** Ends the load. @returns figures */
  async audit(): Promise<string> {
    const ledger = this.#ledger
    if (this.#programs.has('compacted')) await this.#finish('compacted', 'audit')
    this.#programs.get('numbers')?.write('stop')
    await this.until('the last copies', () => ledger.isRead)
    await this.#finish('numbers', 'dump')
    ledger.audit({ keepsTables: true })
    const { acked, copied } = ledger.counts
    const compacted = this.#answers.at(-1)
    return `${acked} records, copied in ${copied} transactions${compacted ? `; compacted topic: ${compacted}` : ''}`
  }

  /** @throws Error if a program ends, or the time is over */
  async until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    const isReached = async (): Promise<boolean> => {
      if (await isDone()) return true
      const [ended] = [...this.#programs].find(([, { hasEnded }]) => hasEnded) ?? []
      if (ended) throw new Error(`the load has ended: see ${this.#logOf(ended)}, with --keep`)
      return false
    }
    await until(isReached, { what, withinMs: WAIT_MS_MAX })
  }

  async #finish(name: string, command: string): Promise<void> {
    const program = this.#programs.get(name)
    this.#programs.delete(name)
    program?.write(command)
    await this.until(`the end of the load "${name}"`, () => program?.hasEnded !== false)
    if ((await program?.ended) !== 0)
      throw new Error(`the load has failed: see ${this.#logOf(name)}, with --keep`)
  }

  #run(name: string, file: string, onLine: (line: string) => void, args: readonly string[] = []): void {
    const program = new interop.Child({
      name,
      command: inTests('kafka/python/target/bin/python'),
      args: ['-B', inTests(file), this.#bootstrap, ...args],
      env: {},
      cwd: this.#lab.dir,
      logFile: this.#logOf(name),
      onLine,
    })
    this.#programs.set(name, program)
    this.#lab.cleanup.after(() => program.stop('SIGKILL'))
  }

  #logOf(name: string): string {
    return join(this.#lab.dir, `kafka-load-${name}.log`)
  }
}

function inTests(path: string): string {
  return join(interop.projectDir, 'test', path)
}
