// Suites that are programs, with options of their own, report their checks as subtests of `node:test`. Start
// such a program with `node --test-reporter=./dist/test/harness/reporter.js` to get the closing line.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { inspect } from 'node:util'

/**
 * Runs a suite as one test. The exit code of the process becomes 1 if a check fails, `suite` throws, or there
 * is no check. `node:test` slows promises down, so measure the CPU time of this process before the call.
 */
export async function runSuite(name: string, suite: (report: Report) => unknown): Promise<void> {
  // node:test would catch these errors, and leave the suite waiting for the work that has failed
  process.on('unhandledRejection', crash).on('uncaughtException', crash)
  await test(name, { concurrency: true }, async (context) => {
    const subtests: Promise<void>[] = []
    try {
      await suite(new Report(context, subtests))
    } finally {
      await Promise.all(subtests)
    }
    assert.ok(subtests.length > 0, `${name} has run no check`)
  })
}

/**
 * Completes the report and ends the process, even if sockets or child processes are still open.
 * `--test-force-exit` would cut off the closing line.
 */
export function exitAfterReport(): void {
  // node:test ends its report at this event
  process.emit('beforeExit', 0)
  setTimeout(() => process.exit(), 1000).unref()
}

/** Call it after the last work. Fails the program if a timer, a socket or a child process then keeps it running. */
export function expectExit(withinMs = 60_000): void {
  setTimeout(() => {
    print(
      `✖ the process still runs ${withinMs} ms after its work. Open: ${process.getActiveResourcesInfo().join(', ')}`,
    )
    process.exitCode = 1
    exitAfterReport()
  }, withinMs).unref()
}

/** The checks of a suite. Checks may run at the same time, and are printed in the order of their start. */
export class Report {
  readonly #context: TestContext
  readonly #subtests: Promise<void>[]
  #hasFailed = false

  constructor(context: TestContext, subtests: Promise<void>[]) {
    this.#context = context
    this.#subtests = subtests
  }

  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /**
   * Runs a check. A string that `work` returns is printed below the result. `work` can call `context.skip`.
   * @returns false if `work` has thrown
   */
  async check(name: string, work: (context: TestContext) => unknown): Promise<boolean> {
    let isPassed = false
    const subtest = this.#context.test(name, async (context) => {
      const note = await work(context)
      if (typeof note === 'string' && note !== '') context.diagnostic(note)
      isPassed = true
    })
    this.#subtests.push(subtest)
    await subtest
    this.#hasFailed ||= !isPassed
    return isPassed
  }

  /** Reports a check that has passed in another program, with its duration there. */
  pass(name: string, durationMs: number): void {
    void this.check(`${name}, in ${durationMs} ms`, () => undefined)
  }

  /** Reports a failure in another program, or between checks. */
  fail(name: string, reason: unknown): void {
    this.#hasFailed = true
    // the stack of this process does not explain a text from another one
    const error = typeof reason === 'string' ? Object.assign(new Error(reason), { stack: reason }) : reason
    void this.check(name, () => Promise.reject(error))
  }

  skip(name: string, reason: string): void {
    void this.check(name, (context) => context.skip(reason))
  }
}

/** Prints a line at once, between the results. */
export function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

function crash(error: unknown): never {
  print(`✖ uncaught error: ${inspect(error)}`)
  process.exit(1)
}
