// Runs JMS and STOMP clients from the package registries against a broker. See README.md.
import { runSuites } from '../client-kit/run-suites.mjs'
import { optionsOf } from '../interop/runner/choice.mjs'
import { peers } from './runner/brokers.mjs'
import { suitesWith } from './runner/suites.mjs'

const given = optionsOf('test:jms', {
  classic: { type: 'boolean' },
  artemis: { type: 'boolean' },
  rabbitmq: { type: 'boolean' },
  kills: { type: 'string' },
})
const kills = Number(given?.kills ?? 2)
const isRabbitmq = Boolean(given?.rabbitmq) || given?.target === 'rabbitmq'
// a suite is for one of the two dialects
const suites = suitesWith(kills).map((suite) =>
  (suite.isForRabbitmq ?? false) === isRabbitmq ? suite : { ...suite, isTernmqOnly: true },
)

const help = `npm run test:jms -- [options]
  --classic, --artemis   run against this ActiveMQ, which tests the checks themselves
  --rabbitmq             run the suite rabbit-stomp against RabbitMQ
  --only a,b             run only these suites
  --check a,b            run only these checks
  --kills N              kills in each of the suites kills and leaders (default: 2)
  --jobs N               number of suites that run at the same time (default: 2)
  --keep                 keep all files

Suites: ${suites.map(({ name }) => name).join(' ')}
Exit code: 0 all passed, 1 some failed, 2 the suite could not run.
`

const problem = Number.isInteger(kills) && kills > 0 ? undefined : '--kills must be a positive number'
if (given?.help) process.stdout.write(help)
else process.exitCode = given ? await runSuites({ name: 'jms', given, suites, peers, problem }) : 2
