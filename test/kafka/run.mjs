// Runs Kafka's clients and tools from the package registries against a broker. See README.md.
import { choose, optionsOf, unknownName } from '../interop/runner/choice.mjs'
import { execute } from '../interop/runner/execution.mjs'
import { prepare } from './runner/build.mjs'
import { targetKinds } from './runner/cluster.mjs'
import { suites } from './runner/suites.mjs'

const help = `npm run test:kafka -- [options]
  --target KIND    ${targetKinds.join(' or ')} (default: ternmq). The real Kafka tests the checks themselves
  --only a,b       run only these suites
  --check a,b      run only these checks
  --part K/N       run only the K-th of N parts of the suites
  --short          leave out long suites, and checks that start further JVMs; CI does
  --shards N       groups of TernMQ: 1, 2 or 3
  --replicas N     members of each group: 1 or 3
  --jobs N         number of suites that run at the same time (default: 2)
  --keep           keep all files

Suites: ${suites.map(({ name }) => name).join(' ')}
Exit code: 0 all passed, 1 some failed, 2 the suite could not run.
`

const options = optionsOf('test:kafka', {
  shards: { type: 'string', default: '1' },
  replicas: { type: 'string', default: '1' },
})
if (options?.help) process.stdout.write(help)
else process.exitCode = options ? await main() : 2

/** @returns exit code */
function main() {
  const isTernmq = options.target === 'ternmq'
  const fitsTarget = ({ isTernmqOnly }) => isTernmq || !isTernmqOnly
  const misfit = suites.find((suite) => !fitsTarget(suite) && options.only.split(',').includes(suite.name))
  const chosen = choose({
    options,
    suites,
    targetKinds,
    runsByDefault: (suite) => fitsTarget(suite) && !(options.short && suite.isLong),
    otherProblem:
      (misfit && `The suite ${misfit.name} runs only against TernMQ.`) ??
      unknownName('--shards', [options.shards], isTernmq ? ['1', '2', '3'] : ['1']) ??
      unknownName('--replicas', [options.replicas], isTernmq ? ['1', '3'] : ['1']),
  })
  if (!chosen) return 2
  const needs = [...chosen.flatMap(({ needs }) => needs), ...(options.target === 'kafka' ? ['java4'] : [])]
  const counts = ['shards', 'replicas'].map((name) => [name, Number(options[name])])
  const layout = Object.fromEntries(counts.filter(([, count]) => count > 1))
  return execute({ name: 'kafka', options, chosen, more: { layout }, prepare: (dir) => prepare(needs, dir) })
}
