// Runs test files in a few processes. Most files need less time than loading and compiling the broker does.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { run } from 'node:test'
import { cpuSeconds } from './cpu-seconds.mjs'
import { isUnit } from './test-tiers.mjs'

/** Limits in a run of a whole tier. A chosen test can be made longer on purpose, as by FUZZ_REQUESTS. */
const FILE_MS_MAX = 10 * 60_000
const PROCESS_MS_MAX = 60 * 60_000

const NODE_FLAGS = [
  // Without this, Node.js can hang at its exit, while a compiler thread waits for the main thread:
  // https://github.com/nodejs/node/issues/54918
  '--no-concurrent-recompilation',
  // Short-lived brokers allocate many buffers. Without these flags, full collections are frequent and discard code.
  '--no-flush-bytecode',
  '--initial-old-space-size=512',
  '--single-threaded-gc',
  // Optimizes later, because most code of a test runs too briefly to repay it. Newer versions lack the flag.
  ...(process.version.startsWith('v20.') ? ['--interrupt-budget=400000'] : []),
]

/**
 * Starts the files. A failure sets the exit code of this process.
 * @returns a `Run` of test/harness/summary.ts
 */
export function runInProcesses(files, { tier, isLimited }) {
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-tests-'))
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }))
  // Node.js 20 passes these on, and ignores the option `execArgv`
  process.execArgv.push(...NODE_FLAGS)
  const costsPath = join(dir, 'costs.jsonl')
  writeFileSync(costsPath, '')
  const options = { tier, costsPath, ...(isLimited && { fileMsMax: FILE_MS_MAX }) }
  const results = new PassThrough({ objectMode: true })
  const groups = groupsOf(files, tier)
  // each call of `run` listens to events of this process
  process.setMaxListeners(0)
  const runs = groups.map(async (group, index) => {
    const program = join(dir, `process-${index + 1}.mjs`)
    const runner = JSON.stringify(new URL('test-files.mjs', import.meta.url))
    writeFileSync(
      program,
      `import { runFiles } from ${runner}\nrunFiles(...${JSON.stringify([group, options])})\n`,
    )
    // one call for all processes would hold back the results of each until those before it have ended
    const events = run({
      files: [program],
      execArgv: NODE_FLAGS,
      ...(isLimited && { timeout: PROCESS_MS_MAX }),
    })
    for await (const result of byFile(events, group)) results.write(result)
  })
  Promise.all(runs).then(
    () => results.end(),
    (error) => results.destroy(error),
  )
  const costs = () =>
    readFileSync(costsPath, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line))
  return { results, costs, cpuSeconds }
}

/** Returns the files of each process. Tests with servers wait half of the time, and the others only compute. */
function groupsOf(files, tier) {
  const cores = availableParallelism()
  const others = files.filter((file) => !isUnit(file))
  return [...dealt(files.filter(isUnit), cores), ...dealt(others, tier === 'sweeps' ? cores : cores * 2)]
}

/** Deals in turn, because slow files have similar names. */
function dealt(files, countMax) {
  const count = Math.min(files.length, countMax)
  return Array.from({ length: count }, (_, group) => files.filter((_, index) => index % count === group))
}

/** Splits the events of one process at the end of each file. The last part has the events of the process itself. */
async function* byFile(stream, files) {
  const open = new Set(files)
  let events = []
  for await (const event of stream) {
    events.push(event)
    if (event.type === 'test:fail') process.exitCode = 1
    const isResult = event.type === 'test:pass' || event.type === 'test:fail'
    if (isResult && event.data.nesting === 0 && open.delete(event.data.name)) {
      yield { file: event.data.name, events }
      events = []
    }
  }
  if (open.size > 0 && !events.some(({ type }) => type === 'test:fail')) {
    // Node.js reports no failure after `process.exit(0)`, or after an earlier failure in the same process
    const details = {
      duration_ms: 0,
      error: new Error('incomplete', { cause: 'The process reported no cause.' }),
    }
    const data = { name: [...open][0], nesting: 0, details }
    events.push({ type: 'test:start', data }, { type: 'test:fail', data })
    process.exitCode = 1
  }
  yield { unfinished: [...open], events }
}
