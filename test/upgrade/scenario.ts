import type { TestContext } from 'node:test'
import type { Release } from './releases.ts'

/** One test of this build beside a release. */
export interface Scenario {
  readonly release: Release
  readonly name: string
  /** Runs only with `--full`. */
  readonly isLong?: boolean | undefined
  run(t: TestContext): Promise<unknown>
}
