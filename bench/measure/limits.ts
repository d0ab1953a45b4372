import { runSuite } from '../../test/harness/report.ts'

/** A figure compared with its limit. */
export interface LimitCheck {
  readonly name: string
  /** The figure and the limit. */
  readonly text: string
  readonly isPassed: boolean
}

/** Reports each check as a test. Call it after the measurement, which `node:test` would slow down. */
export function reportLimits(bench: string, checks: readonly LimitCheck[]): Promise<void> {
  return runSuite(bench, async (report) => {
    for (const { isPassed, name, text } of checks) {
      if (isPassed) await report.check(name, () => text)
      else report.fail(name, text)
    }
  })
}
