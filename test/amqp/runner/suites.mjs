// The suites. Each has:
//
//     name           for --only
//     needs          what must be downloaded and built for it (build.mjs)
//     names()        its checks
//     run(given)     runs it. It gets name, dir, kind, checks, seeds and report
//     isTernmqOnly   whether --rabbitmq leaves it out
import { join } from 'node:path'
import { within } from '#ternmq/test/harness/within.ts'
import { jvmOptions } from '../../connectors/runner/java.mjs'
import { namesIn } from '../../interop/runner/check-names.mjs'
import { runProgram } from '../../interop/runner/program.mjs'
import { connectionChecks } from '../amqplib/connections.mjs'
import { consumerChecks } from '../amqplib/consumers.mjs'
import { deadLetterChecks } from '../amqplib/dead-letters.mjs'
import { exchangeChecks } from '../amqplib/exchanges.mjs'
import { nestChecks } from '../amqplib/nestjs.mjs'
import { fullDiskChecks, publishingChecks } from '../amqplib/publishing.mjs'
import { queueChecks } from '../amqplib/queues.mjs'
import { refusalChecks } from '../amqplib/refusals.mjs'
import { restartChecks } from '../amqplib/restart.mjs'
import { Scene } from '../amqplib/scene.mjs'
import { userChecks } from '../amqplib/users.mjs'
import { differentialSuite } from '../differential/suite.mjs'
import { managementSuite } from '../management/suite.mjs'
import { withBroker } from './brokers.mjs'
import { classPath, inSuite } from './build.mjs'
import { sideBySide } from './side-by-side.mjs'

const PROGRAM_MS_MAX = 300_000
const CHECK_MS_MAX = 60_000
const CHECKS_AT_A_TIME = 16

const amqplibChecks = {
  ...{ ...connectionChecks, ...exchangeChecks, ...publishingChecks, ...queueChecks },
  ...{ ...consumerChecks, ...deadLetterChecks, ...refusalChecks },
}

export const suites = [
  differentialSuite,
  managementSuite,
  pythonSuite('celery'),
  sceneSuite('amqplib', amqplibChecks),
  { ...sceneSuite('follower', amqplibChecks, { shape: 'raft' }), isTernmqOnly: true },
  javaSuite('java', 'ClientChecks'),
  javaSuite('spring', 'SpringChecks'),
  pythonSuite('pika'),
  pythonSuite('dramatiq'),
  sceneSuite('nestjs', nestChecks),
  sceneSuite('users', userChecks, { setup: 'users' }),
  sceneSuite('full-disk', fullDiskChecks, { setup: 'full-disk' }),
  sceneSuite('restart', restartChecks),
]

/** A suite whose checks run in this process. Each gets a `Scene` and the context of `node:test`. */
function sceneSuite(name, checks, options) {
  const names = () => Object.keys(checks)
  const runOne = async (check, broker, context) => {
    const scene = new Scene(check, broker)
    const work = scene.open().then(() => checks[check](scene, context))
    try {
      await within(CHECK_MS_MAX, work, () => 'the end of the check')
    } finally {
      scene.close()
    }
  }
  const run = ({ dir, kind, checks: wanted, report }) => {
    const chosen = names().filter((check) => wanted.length === 0 || wanted.includes(check))
    return withBroker({ kind, dir, ...options }, (broker) =>
      sideBySide(chosen, CHECKS_AT_A_TIME, (check) =>
        report.check(`${name} ${check}`, (context) => runOne(check, broker, context)),
      ),
    )
  }
  return { name, names, run }
}

function javaSuite(name, main) {
  return programSuite({
    name,
    needs: ['java'],
    names: () => namesIn([inSuite(`java/${main}.java`)], /\bcheck\("([\w-]+)"/g),
    program: (dir) => ['java', ...jvmOptions(dir), '-cp', classPath, `interop.${main}`],
  })
}

function pythonSuite(name) {
  const file = inSuite(`python/${name}_checks.py`)
  const cache = `pycache_prefix=${inSuite('python/target/cache')}`
  return programSuite({
    name,
    needs: ['python'],
    names: () => namesIn([file], /^@check\ndef (\w+)/gm).map((each) => each.replaceAll('_', '-')),
    program: () => [inSuite('python/target/bin/python'), '-X', cache, file],
  })
}

/** A suite whose checks are in one program, which reports them as those of the interop suite do. */
function programSuite({ program, ...suite }) {
  const run = ({ name, dir, kind, checks, report }) =>
    withBroker({ kind, dir }, (target) => {
      const [command, ...args] = [...program(dir), ...checks]
      const logFile = join(dir, 'client.log')
      return runProgram({
        suite: name,
        command,
        args,
        env: target.env,
        cwd: dir,
        logFile,
        limitMs: PROGRAM_MS_MAX,
        target,
        report,
      })
    })
  return { ...suite, run }
}
