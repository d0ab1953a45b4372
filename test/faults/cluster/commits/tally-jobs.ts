import assert from 'node:assert/strict'
import { join } from 'node:path'
import { until } from '../../../harness/eventually.ts'
import type { Lab } from '../../lab.ts'
import { type Command, interop, type Program } from '../interop.ts'
import { WAIT_MS_MAX } from './three-groups.ts'

/** JavaScript, which is not compiled into dist/. */
const build: {
  prepare(needs: readonly string[], logDir: string): Promise<void>
  java(options: { module: string; main: string; args: readonly string[]; dir: string }): Command
} = await import(join(interop.projectDir, 'test/kafka/runner/build.mjs'))

/** Each is also the topic of its results, and the start of its transactional ids. */
export const JOBS = ['streams', 'flink'] as const

type Result = readonly [number: number, key: number, count: number]

/** Kafka Streams and Flink read the same numbers. For each, they write how many numbers its key has had. */
export class TallyJobs {
  readonly #programs: Program[] = []
  readonly #results = new Map<string, Result[]>(JOBS.map((job) => [job, []]))
  readonly #said = new Map<string, number>()

  static install(logDir: string): Promise<void> {
    return build.prepare(['java4', 'flink'], logDir)
  }

  async start(lab: Lab, bootstrap: string): Promise<void> {
    const run = (module: string, main: string): void => {
      const dir = lab.newDir(main)
      const program = new interop.Child({
        ...build.java({ module, main, args: [bootstrap], dir }),
        ...{ name: main, logFile: join(dir, 'client.log'), onLine: (line: string) => this.#take(line) },
      })
      lab.cleanup.after(() => program.stop('SIGKILL'))
      this.#programs.push(program)
    }
    run('kafka4', 'TallyAudit')
    await this.#until('the topics', () => this.#said.has('leaders'))
    assert.equal(this.#said.get('leaders'), 3)
    run('kafka4', 'StreamsTally')
    run('flink', 'FlinkTally')
  }

  /** Waits until a job has committed a result for a number that is not sent yet. */
  async progress(job: string): Promise<void> {
    const [sent, results] = [this.#said.get('sent') ?? 0, this.#resultsOf(job)]
    const from = results.length
    await this.#until(`new results of ${job}`, () => results.slice(from).some(([number]) => number > sent))
  }

  /** Ends the input, and waits until no partition has an open transaction or an unread result. */
  async finish(): Promise<void> {
    this.#programs[0]?.write('stop')
    await this.#until('the last number', () => this.#said.has('total'))
    for (const job of JOBS)
      await this.#until(`all results of ${job}`, () => this.#resultsOf(job).length >= this.#total)
    this.#programs[0]?.write('settle')
    await this.#until('the end of all transactions', () => this.#said.has('settled'))
  }

  /** A partial transaction would lose or repeat a number or a count. */
  audit(job: string): string {
    const results = this.#resultsOf(job)
    const numbers = results.map(([number]) => number).sort((one, other) => one - other)
    assert.equal(
      numbers.findIndex((number, at) => number !== at),
      -1,
      'a number is lost or doubled',
    )
    assert.equal(numbers.length, this.#total)
    const counts = new Map<number, number>()
    for (const [, key, count] of results.toSorted((one, other) => one[2] - other[2])) {
      assert.equal(count, (counts.get(key) ?? 0) + 1, `the count ${count} of key ${key}`)
      counts.set(key, count)
    }
    return `${results.length} results`
  }

  get #total(): number {
    return this.#said.get('total') ?? Number.NaN
  }

  #resultsOf(job: string): Result[] {
    return this.#results.get(job) ?? assert.fail(`there is no job ${job}`)
  }

  #take(line: string): void {
    const [word = '', number, key, count] = line.split(' ')
    this.#said.set(word, Number(number))
    this.#results.get(word)?.push([Number(number), Number(key), Number(count)])
  }

  #until(what: string, isMet: () => boolean): Promise<void> {
    const check = (): boolean => {
      assert.ok(!this.#programs.some(({ hasEnded }) => hasEnded), `a program has ended before ${what}`)
      return isMet()
    }
    return until(check, { what, withinMs: WAIT_MS_MAX, everyMs: 50 })
  }
}
