// Runs all examples, or those whose names contain an argument, each in its own process. The server
// is NAMESRV_ADDR, or one that the script starts: TernMQ, or Apache RocketMQ with --rocketmq
// (requires a JDK and Maven). --official adds the examples with the official Java, JMS and Go clients, and
// those for JUnit, pytest and `go test` (requires Maven, Go and Python 3 with venv). With NAMESRV_ADDR, the examples
// for other protocols require their variables.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { BrokerProcess } from '#ternmq/test/harness/broker-process.ts'
import { runSuite } from '#ternmq/test/harness/report.ts'
import { Ending, testFolder } from '#ternmq/test/harness/test-end.ts'
import { freePorts } from '../dist/test/harness/free-ports.js'

/** Time limit of an example. */
const EXAMPLE_MS_MAX = 120_000

/** Includes the download of the client on the first run. */
const OFFICIAL_MS_MAX = 900_000

/** Settings that some examples require, or that make them faster. Both brokers have them. */
const settings = {
  enablePropertyFilter: true,
  transactionCheckInterval: 1000,
  transactionTimeOut: 1000,
}

/** Examples for other protocols, with the variables for their addresses. */
const addressVariables = {
  '18-kafka': 'KAFKA_BOOTSTRAP_SERVERS',
  '19-amqp': 'AMQP_URL',
  '20-mqtt': 'MQTT_URL',
  'jms-client': 'OPENWIRE_URL',
}

const PYTEST = [
  'python3 -m venv target',
  'target/bin/pip install --quiet --disable-pip-version-check -r requirements.txt',
  'exec target/bin/python -B -m pytest -q -p no:cacheprovider test_orders.py',
]

/** Tests that start their own broker: the program in the variable TERNMQ. */
const suites = {
  junit: ['env', 'MAVEN_OPTS=-XX:TieredStopAtLevel=1', 'mvn', '-q', '-B', '-Dstyle.color=never', 'test'],
  pytest: ['sh', '-c', PYTEST.join(' && ')],
  'go-test': ['go', 'test', '-count=1', '-vet=off', '.'],
}

/** Examples of features that RocketMQ does not have. */
const ternmqOnly = [
  '13-deduplication',
  '21-pipeline',
  ...Object.keys(addressVariables),
  ...Object.keys(suites),
]

const MAVEN_RUN = 'mvn -q -B -Dstyle.color=never compile exec:java -Dexec.mainClass'

const official = {
  ...suites,
  'go-client': ['go', 'run', '.'],
  'java-client': ['sh', '-c', `exec ${MAVEN_RUN}=QuickStart`],
  'jms-client': ['sh', '-c', `${MAVEN_RUN}=Hello && exec ${MAVEN_RUN}=Orders`],
}

const { values: options, positionals: only } = parseArgs({
  options: { official: { type: 'boolean', default: false }, rocketmq: { type: 'boolean', default: false } },
  allowPositionals: true,
})
const lacksAddress = (name) => name in addressVariables && !process.env[addressVariables[name]]
const names = [
  ...readdirSync('examples').filter((name) => programOf(name) !== undefined),
  ...(options.official ? Object.keys(official) : []),
]
  .filter((name) => only.length === 0 || only.some((part) => name.includes(part)))
  .filter((name) => !options.rocketmq || !ternmqOnly.includes(name))
  .filter((name) => !process.env.NAMESRV_ADDR || !lacksAddress(name))
if (names.length === 0) throw new Error(`no example in examples/ matches "${only.join(' ')}"`)

const ending = new Ending()
const folder = testFolder(ending)
const server = process.env.NAMESRV_ADDR
  ? undefined
  : await (options.rocketmq ? startRocketmq() : startTernmq())
await runSuite('examples', async (report) => {
  for (const name of names) await report.check(name, () => run(name, server))
})
await server?.stop()
await ending.run()

/** The file that Node.js runs. Undefined for other folders. */
function programOf(name) {
  if (existsSync(join('examples', name, 'main.ts'))) return join('dist/examples', name, 'main.js')
  const plain = join('examples', name, 'main.mjs')
  return existsSync(plain) ? plain : undefined
}

/** Runs an example, which must end without an error. */
async function run(name, { namesrv = process.env.NAMESRV_ADDR, variables } = {}) {
  const [command, ...args] = official[name] ?? [process.execPath, programOf(name)]
  const msMax = name in official ? OFFICIAL_MS_MAX : EXAMPLE_MS_MAX
  const child = spawn(command, args, {
    cwd: name in official ? join('examples', name) : undefined,
    env: {
      TERNMQ: resolve('dist/program/main.js'),
      ...process.env,
      NAMESRV_ADDR: namesrv,
      ...variables,
      ROCKETMQ_GO_LOG_LEVEL: 'error',
    },
    stdio: ['ignore', 'inherit', 'inherit'],
    timeout: msMax,
    killSignal: 'SIGKILL',
  })
  const [code, signal] = await once(child, 'exit')
  assert.equal(code, 0, child.killed ? `no end after ${msMax / 1000} s` : `exit status ${signal ?? code}`)
}

async function startTernmq() {
  const ports = await freePorts()
  const [amqp, mqtt, openwire] = [ports.spare, (await freePorts()).spare, (await freePorts()).spare]
  const broker = await BrokerProcess.create(ending, {
    ports,
    protocols: ['kafka'],
    settings: {
      ...settings,
      dedupWindowMs: 600_000,
      amqpListenPort: amqp,
      mqttListenPort: mqtt,
      openwireListenPort: openwire,
    },
  })
  await broker.start()
  return {
    namesrv: broker.namesrv,
    variables: {
      KAFKA_BOOTSTRAP_SERVERS: `${broker.host}:${ports.kafka}`,
      AMQP_URL: `amqp://${broker.host}:${amqp}`,
      MQTT_URL: `mqtt://${broker.host}:${mqtt}`,
      OPENWIRE_URL: `tcp://${broker.host}:${openwire}`,
    },
    stop: () => broker.stop(),
  }
}

/** Starts RocketMQ as the interop suite does (test/interop/README.md). */
async function startRocketmq() {
  const { buildJava } = await import('../test/interop/runner/build.mjs')
  const { Target } = await import('../test/interop/runner/targets.mjs')
  await buildJava(folder)
  return Target.start({ kind: 'rocketmq', dir: folder, settings })
}
