// Runs Kafka's clients and tools from the package registries against a broker. See README.md.
import { choose, optionsOf } from '../interop/runner/choice.mjs'
import { execute } from '../interop/runner/execution.mjs'
import { prepare } from './runner/build.mjs'
import { targetKinds } from './runner/cluster.mjs'
import { suites } from './runner/suites.mjs'

const help = `npm run test:kafka -- [options]
  --target KIND    ${targetKinds.join(' or ')} (default: ternmq). The real Kafka tests the checks themselves
  --only a,b       run only these suites
  --check a,b      run only these checks
  --short          leave out long suites, and checks that start further JVMs; CI does
  --jobs N         number of suites that run at the same time (default: 2)
  --keep           keep all files

Suites: ${suites.map(({ name }) => name).join(' ')}
Exit code: 0 all passed, 1 some failed, 2 the suite could not run.
`

const options = optionsOf('test:kafka')
if (options?.help) process.stdout.write(help)
else process.exitCode = options ? await main() : 2

/** @returns exit code */
function main() {
  const fitsTarget = ({ isTernmqOnly }) => options.target === 'ternmq' || !isTernmqOnly
  const misfit = suites.find((suite) => !fitsTarget(suite) && options.only.split(',').includes(suite.name))
  const chosen = choose({
    options,
    suites,
    targetKinds,
    runsByDefault: (suite) => fitsTarget(suite) && !(options.short && suite.isLong),
    otherProblem: misfit && `The suite ${misfit.name} runs only against TernMQ.`,
  })
  if (!chosen) return 2
  const needs = [...chosen.flatMap(({ needs }) => needs), ...(options.target === 'kafka' ? ['java4'] : [])]
  return execute({ name: 'kafka', options, chosen, prepare: (dir) => prepare(needs, dir) })
}
