// Runs RabbitMQ's clients and frameworks from the package registries against a broker. See README.md.
import { choose, list, optionsOf } from '../interop/runner/choice.mjs'
import { execute } from '../interop/runner/execution.mjs'
import { targetKinds } from './runner/brokers.mjs'
import { prepare } from './runner/build.mjs'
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
else process.exitCode = given ? await main({ ...given, ...(given.rabbitmq && { target: 'rabbitmq' }) }) : 2

/** @returns exit code */
function main(options) {
  const fitsTarget = ({ isTernmqOnly }) => options.target === 'ternmq' || !isTernmqOnly
  const misfit = suites.find((suite) => !fitsTarget(suite) && list(options.only).includes(suite.name))
  const seeds = list(options.seeds ?? (options.short ? '1-6' : '1-40')).flatMap(numbersIn)
  const otherProblem =
    (misfit && `The suite ${misfit.name} runs only against TernMQ.`) ??
    (seeds.length === 0 ? `--seeds must be numbers or ranges, got ${options.seeds}` : undefined)
  const chosen = choose({ options, suites, targetKinds, runsByDefault: fitsTarget, otherProblem })
  if (!chosen) return 2
  const needs = chosen.flatMap(({ needs = [] }) => needs)
  if (options.target === 'rabbitmq') needs.push('rabbitmq')
  return execute({ name: 'amqp', options, chosen, prepare: (dir) => prepare(needs, dir), more: { seeds } })
}

function numbersIn(range) {
  const [first, last = first] = range.split('-').map(Number)
  return Array.from({ length: last - first + 1 }, (_, at) => first + at)
}
