// The short report of `npm test`: failures in detail, and the files that cost most.
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'
import { Totals } from './totals.ts'

/** Test files that are running. */
export interface Run {
  readonly results: AsyncIterable<FileResult>
  /** Complete after the end of `results`. */
  costs(): readonly FileCost[]
  cpuSeconds(): number
}

/** The events of one test file, or the last events of a process with the files that it did not complete. */
type FileResult = { readonly events: readonly TestEvent[] } & (
  | { readonly file: string }
  | { readonly unfinished: readonly string[] }
)

/** The CPU time of a file and of its tests, without the loading of modules. */
interface FileCost {
  readonly file: string
  readonly seconds: number
  readonly tests: readonly { readonly name: string; readonly seconds: number }[]
}

const OUTPUT_LENGTH_MAX = 8000
const EXPENSIVE_FILE_COUNT = 5
const SLOW_TEST_SECONDS = 0.3

/** Failures that follow from another one, which is printed. */
const FOLLOWING = ['subtestsFailed', 'cancelledByParent']

/** Yields each failure when its file ends, and then the costs and the closing line. */
export async function* summary(
  run: Run,
  { tier, hasTimes = false }: { tier: string; hasTimes?: boolean },
): AsyncGenerator<string> {
  const totals = new Totals()
  for await (const result of run.results) {
    for (const event of result.events) totals.add(event)
    yield failuresOf(result, tier)
  }
  yield costLines(run.costs(), hasTimes)
  yield `${Math.round(process.uptime())} s, ${Math.round(run.cpuSeconds())} CPU seconds\n${totals}\n`
}

/** Returns the source path of a compiled file under dist/. */
export function sourceOf(file: string): string {
  const name = file.replaceAll('\\', '/').replace(/^dist\/(.*)\.js$/, '$1.ts')
  return /^(test|bench|examples)\//.test(name) ? name : `src/${name}`
}

/** Describes the failures of a result. Returns an empty text for a file that has passed. */
function failuresOf(result: FileResult, tier: string): string {
  const causes = causesIn(result.events)
  const output = outputIn(result.events)
  const command = (file: string): string =>
    `  To run it alone: npm test -- --tier ${tier} ${sourceOf(file)}\n`
  if ('file' in result) {
    if (causes === '') return ''
    return `\n✖ ${sourceOf(result.file)}\n${causes}${output}${command(result.file)}`
  }
  const [first, ...others] = result.unfinished
  if (first === undefined) return causes === '' ? output : `\n✖ a test process failed\n${causes}${output}`
  const title = `${sourceOf(first)}: the process ended before this file and ${others.length} more were complete`
  return `\n✖ ${title}\n${causes}${output}${command(first)}`
}

/** Lists the most expensive files, or all files with their slow tests. */
function costLines(costs: readonly FileCost[], isComplete: boolean): string {
  const line = (seconds: number, text: string): string => `${seconds.toFixed(1).padStart(7)}  ${text}\n`
  const sorted = costs.toSorted((one, other) => other.seconds - one.seconds)
  const lines = (isComplete ? sorted : sorted.slice(0, EXPENSIVE_FILE_COUNT)).flatMap((cost) => [
    line(cost.seconds, sourceOf(cost.file)),
    ...cost.tests
      .filter(({ seconds }) => isComplete && seconds >= SLOW_TEST_SECONDS)
      .map(({ name, seconds }) => line(seconds, `    ${name}`)),
  ])
  return `\nCPU seconds of ${isComplete ? 'each file' : 'the most expensive files'}:\n${lines.join('')}\n`
}

function causesIn(events: readonly TestEvent[]): string {
  const names: string[] = []
  const failures: { type: unknown; text: string }[] = []
  for (const event of events) {
    if (event.type === 'test:start') names.splice(event.data.nesting, names.length, event.data.name)
    if (event.type !== 'test:fail' || event.data.todo !== undefined) continue
    const { details, name, nesting } = event.data
    // the outermost suite is the file
    const path = nesting === 0 ? '' : `  ${[...names.slice(1, nesting), name].join(' > ')}\n`
    const cause = details.error.cause ?? details.error
    const text = typeof cause === 'string' ? cause : inspect(cause, { depth: 4 })
    failures.push({ type: Reflect.get(details.error, 'failureType'), text: `${path}${indented(text)}` })
  }
  const own = failures.filter(({ type }) => !FOLLOWING.includes(String(type)))
  return (own.length > 0 ? own : failures.slice(0, 1)).map(({ text }) => text).join('')
}

function outputIn(events: readonly TestEvent[]): string {
  const text = events
    .map((event) => (event.type === 'test:stdout' || event.type === 'test:stderr' ? event.data.message : ''))
    .join('')
  return text.trim() === '' ? '' : `  Output:\n${indented(text.slice(-OUTPUT_LENGTH_MAX))}`
}

function indented(text: string): string {
  return `${text.trimEnd().replace(/^/gm, '    ')}\n`
}
