// Runs a suite that is a program of its own: `npm run suite -- NAME [options]`, which is also `npm run test:NAME`.
// It builds first, and starts the program with the reporter that prints `N passed, N failed`.
import { spawnSync } from 'node:child_process'
import { runProgram } from './run-program.mjs'

/** The program of each suite. A name of two words is also `npm run test:FIRST -- SECOND`. */
const SUITES = {
  interop: 'test/interop/run.mjs',
  addresses: 'test/interop/mapped.mjs',
  kafka: 'test/kafka/run.mjs',
  amqp: 'test/amqp/run.mjs',
  mqtt: 'test/mqtt/run.mjs',
  jms: 'test/jms/run.mjs',
  connectors: 'test/connectors/run.mjs',
  crash: 'dist/test/crash/run.js',
  'crash loss': 'test/crash/loss.mjs',
  'crash replication': 'dist/test/crash/replication/run.js',
  faults: 'dist/test/faults/run.js',
  'faults cluster': 'dist/test/faults/cluster/run.js',
  'faults engine': 'dist/test/engine/run.js',
  'faults h2spec': 'dist/test/h2spec/run.js',
  'faults simulation': 'dist/test/simulation/run.js',
  tiering: 'dist/test/tiering/run.js',
  upgrade: 'dist/test/upgrade/run.js',
  monitoring: 'dist/test/monitoring/run.js',
  keycloak: 'dist/test/keycloak/run.js',
  browser: 'dist/test/browser/run.js',
  site: 'test/site/run.mjs',
  terminal: 'test/terminal/run.mjs',
  mcp: 'test/mcp/run.mjs',
  deploy: 'dist/test/deploy/run.js',
  executable: 'dist/test/executable/run.js',
  packed: 'scripts/packed.mjs',
  examples: 'scripts/examples.mjs',
  bench: 'scripts/bench.mjs',
}

/** Simulations create much garbage. Without these flags, full collections are frequent and discard compiled code. */
const SIMULATION_FLAGS = [
  '--no-flush-bytecode',
  '--single-threaded-gc',
  '--initial-old-space-size=512',
  '--max-semi-space-size=32',
]

const REPORTER = '--test-reporter=./dist/test/harness/reporter.js'

const words = process.argv.slice(2)
const [first = '--help', second = '-'] = words
const hasParts = Object.keys(SUITES).some((each) => each.startsWith(`${first} `))
const name = hasParts && !second.startsWith('-') ? `${first} ${second}` : first
const usage = `npm run suite -- NAME [options]. If a suite has options, --help prints them.
Suites: ${Object.keys(SUITES).join(', ')}\n`

if (name === '--help') process.stdout.write(usage)
else if (!Object.hasOwn(SUITES, name)) {
  process.stderr.write(`There is no suite ${name}.\n${usage}`)
  process.exitCode = 2
} else if (process.execArgv.includes(REPORTER)) {
  const args = words.slice(name.split(' ').length)
  await runProgram({ file: SUITES[name], args, help: `npm run suite -- ${name} --help` })
} else {
  await import('./build.mjs')
  startWithReporter()
}

/** Starts this program again, because node:test takes its reporter only from the command line. */
function startWithReporter() {
  const flags = [...process.execArgv, REPORTER, ...(name === 'faults simulation' ? SIMULATION_FLAGS : [])]
  // Ctrl-C reaches the suite too. Wait until it has stopped its servers.
  process.on('SIGINT', () => undefined)
  const { status } = spawnSync(process.execPath, [...flags, ...process.argv.slice(1)], { stdio: 'inherit' })
  process.exitCode = status ?? 1
}
