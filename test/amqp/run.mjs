// Runs RabbitMQ's clients and frameworks from the package registries against a broker. See README.md.
import { installRabbitmq } from '#ternmq/test/harness/rabbitmq.ts'
import { runSuites } from '../client-kit/run-suites.mjs'
import { list, optionsOf } from '../interop/runner/choice.mjs'
import { suites } from './runner/suites.mjs'

const help = `npm run test:amqp -- [options]
  --rabbitmq       run against the real RabbitMQ, which tests the checks themselves
  --only a,b       run only these suites
  --check a,b      run only these checks
  --seeds 1,5-9    seeds of the suite differential (default: 1-40, or 1-6 with --short)
  --short          fewer seeds; CI does
  --jobs N         number of suites that run at the same time (default: 2)
  --keep           keep all files

Suites: ${suites.map(({ name }) => name).join(' ')}
Exit code: 0 all passed, 1 some failed, 2 the suite could not run.
`

const given = optionsOf('test:amqp', { rabbitmq: { type: 'boolean' }, seeds: { type: 'string' } })
if (given?.help) process.stdout.write(help)
else process.exitCode = given ? await main() : 2

/** @returns exit code */
function main() {
  const seeds = list(given.seeds ?? (given.short ? '1-6' : '1-40')).flatMap(numbersIn)
  const problem = seeds.length === 0 ? `--seeds must be numbers or ranges, got ${given.seeds}` : undefined
  const peer = { name: 'rabbitmq', install: installRabbitmq }
  return runSuites({ name: 'amqp', given, suites, peers: [peer], problem, more: { seeds } })
}

function numbersIn(range) {
  const [first, last = first] = range.split('-').map(Number)
  return Array.from({ length: last - first + 1 }, (_, at) => first + at)
}
