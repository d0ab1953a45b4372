import { Readable } from 'node:stream'
import { spec, type TestEvent } from 'node:test/reporters'

type Result = Extract<TestEvent, { type: 'test:pass' | 'test:fail' }>
type Totals = Record<'passed' | 'failed' | 'skipped', number>

/** The summary of Node.js, which the closing line replaces. */
const SUMMARY = /^(tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/

/**
 * The reporter of all tests, for `--test-reporter` and `run().compose()`: the format `spec`, and the closing
 * line `N passed, N failed, N skipped`. A test with subtests counts only if it fails by an error of its own.
 */
// biome-ignore lint/style/noDefaultExport: --test-reporter loads the default export
export default async function* reporter(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const totals: Totals = { passed: 0, failed: 0, skipped: 0 }
  yield* Readable.from(counted(events, totals)).compose(new spec())
  yield `${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped\n`
}

async function* counted(events: AsyncIterable<TestEvent>, totals: Totals): AsyncGenerator<TestEvent> {
  let lastNesting = 0
  for await (const event of events) {
    if (event.type === 'test:diagnostic' && event.data.nesting === 0 && SUMMARY.test(event.data.message))
      continue
    if (event.type === 'test:pass' || event.type === 'test:fail') {
      // the result of a test follows those of its subtests
      count(event, event.data.nesting < lastNesting, totals)
      lastNesting = event.data.nesting
    }
    yield event
  }
}

function count({ data: { details, skip, todo } }: Result, hasSubtests: boolean, totals: Totals): void {
  if ('error' in details && todo === undefined) {
    if (Reflect.get(details.error, 'failureType') !== 'subtestsFailed') totals.failed++
  } else if (skip !== undefined || todo !== undefined) totals.skipped++
  else if (!hasSubtests && details.type !== 'suite') totals.passed++
}
