import { Readable } from 'node:stream'
import { spec, type TestEvent } from 'node:test/reporters'
import { Totals } from './totals.ts'

/** The summary of Node.js, which the closing line replaces. */
const SUMMARY = /^(tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/

/**
 * The reporter with a line per test, for `--test-reporter` and `run().compose()`: the format `spec`, and the closing
 * line `N passed, N failed, N skipped`.
 */
// biome-ignore lint/style/noDefaultExport: --test-reporter loads the default export
export default async function* reporter(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const totals = new Totals()
  yield* Readable.from(counted(events, totals)).compose(new spec())
  yield `${totals}\n`
}

async function* counted(events: AsyncIterable<TestEvent>, totals: Totals): AsyncGenerator<TestEvent> {
  for await (const event of events) {
    if (event.type === 'test:diagnostic' && event.data.nesting === 0 && SUMMARY.test(event.data.message))
      continue
    totals.add(event)
    yield event
  }
}
