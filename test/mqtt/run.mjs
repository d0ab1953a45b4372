// Runs MQTT clients and applications from the package registries against a broker. See README.md.
import { installMosquitto } from '#ternmq/test/harness/mosquitto.ts'
import { runSuites } from '../client-kit/run-suites.mjs'
import { optionsOf } from '../interop/runner/choice.mjs'
import { suites } from './runner/suites.mjs'

const help = `npm run test:mqtt -- [options]
  --mosquitto      run against the real Mosquitto, which tests the checks themselves
  --only a,b       run only these suites
  --check a,b      run only these checks
  --jobs N         number of suites that run at the same time (default: 2)
  --keep           keep all files

Suites: ${suites.map(({ name }) => name).join(' ')}
Exit code: 0 all passed, 1 some failed, 2 the suite could not run.
`

const peer = { name: 'mosquitto', install: installMosquitto }
const given = optionsOf('test:mqtt', { mosquitto: { type: 'boolean' } })
if (given?.help) process.stdout.write(help)
else process.exitCode = given ? await runSuites({ name: 'mqtt', given, suites, peers: [peer] }) : 2
