import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Runs functions at the end of a test. A test context is one. */
export interface TestEnd {
  after(run: () => unknown): void
}

/** A `TestEnd` for code without a test context, such as a benchmark. */
export class Ending implements TestEnd {
  readonly #steps: (() => unknown)[] = []

  after(step: () => unknown): void {
    this.#steps.push(step)
  }

  /**
   * Runs all steps in reverse order, also if some of them fail.
   * @throws AggregateError with the errors of the failed steps
   */
  async run(): Promise<void> {
    const errors: unknown[] = []
    for (let step = this.#steps.pop(); step; step = this.#steps.pop()) {
      try {
        await step()
      } catch (error) {
        errors.push(error)
      }
    }
    if (errors.length > 0) throw new AggregateError(errors, `cleanup failed: ${errors.join('; ')}`)
  }
}

/** Creates a directory, which is deleted at the end of the test. */
export function testFolder(t: TestEnd, parent = tmpdir()): string {
  const dir = mkdtempSync(join(parent, 'ternmq-cli-'))
  // a server of the test is killed only afterwards, and can still create files
  t.after(() => rm(dir, { recursive: true, force: true, maxRetries: 10 }))
  return dir
}
