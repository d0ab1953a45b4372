// The suites. Each has:
//
//     name           for --only
//     needs          what must be downloaded and built for it (build.mjs)
//     names()        its checks
//     run(given)     runs it. It gets name, dir, kind, layout, checks, isShort and report
//     isLong         whether --short leaves it out
//     isTernmqOnly   whether --target kafka leaves it out

import { join } from 'node:path'
import { JAVA_CHECK, namesIn } from '../../interop/runner/check-names.mjs'
import { runProgram } from '../../interop/runner/program.mjs'
import { adminToolsSuite } from '../suites/admin-tools.mjs'
import { connectSuite } from '../suites/connect.mjs'
import { failoverSuite } from '../suites/failover.mjs'
import { faultsSuite } from '../suites/faults.mjs'
import { groupsSuite } from '../suites/groups.mjs'
import { mirrorSuite } from '../suites/mirror.mjs'
import { pausedSlaveSuite } from '../suites/paused-slave.mjs'
import { schemasSuite } from '../suites/schemas.mjs'
import { retentionSuite, streamsSuite, takeoverSuite } from '../suites/streams.mjs'
import { toolsSuite } from '../suites/tools.mjs'
import { inSuite, java, javaSources } from './build.mjs'
import { withCluster } from './cluster.mjs'

const PROGRAM_MS_MAX = 900_000

export const suites = [
  retentionSuite,
  javaSuite('java4', 'kafka4'),
  javaSuite('java3', 'kafka3'),
  programSuite({
    name: 'pairs',
    needs: ['java4'],
    names: () => namesIn(javaSources('pairs'), JAVA_CHECK),
    program: (dir, args) => java({ main: 'interop.PairChecks', hasRocketmq: true, args, dir }),
    cluster: { settings: { enablePropertyFilter: true, messageDelayLevel: Array(18).fill('1s').join(' ') } },
    isTernmqOnly: true,
  }),
  programSuite({
    name: 'share',
    needs: ['java4'],
    names: () => namesIn(javaSources('share'), JAVA_CHECK),
    program: (dir, args) => java({ main: 'interop.ShareChecks', hasRocketmq: true, args, dir }),
  }),
  pythonSuite('librdkafka', 'python'),
  { ...pythonSuite('librdkafka-earlier', 'python/earlier'), isLong: true },
  nodeSuite('kafkajs'),
  nodeSuite('platformatic'),
  programSuite({
    name: 'go',
    needs: ['go'],
    names: () => namesIn([inSuite('go/main.go')], /^\t"([a-z-]+)": /gm),
    program: (_, args) => ({ command: inSuite('go/target/checks'), args }),
  }),
  toolsSuite,
  adminToolsSuite,
  groupsSuite,
  streamsSuite,
  takeoverSuite,
  connectSuite,
  mirrorSuite,
  schemasSuite,
  faultsSuite,
  failoverSuite,
  pausedSlaveSuite,
]

function javaSuite(name, module) {
  return programSuite({
    name,
    needs: [name],
    names: () => namesIn(javaSources('clients'), JAVA_CHECK),
    // the shared class Expect names exceptions of RocketMQ
    program: (dir, args) => java({ module, main: 'interop.Main', hasRocketmq: true, args, dir }),
  })
}

/** @param folder has the list of packages, and their installation */
function pythonSuite(name, folder) {
  const file = inSuite('python/checks.py')
  return programSuite({
    name,
    needs: [folder],
    names: () => namesIn([file], /^@check\ndef (\w+)/gm).map((each) => each.replaceAll('_', '-')),
    program: (_, args) => ({ command: inSuite(folder, 'target/bin/python'), args: ['-B', file, ...args] }),
  })
}

function nodeSuite(name) {
  const file = inSuite(`node/${name}.mjs`)
  return programSuite({
    name,
    needs: ['node'],
    names: () => namesIn([file], /^ {2}(?:async )?'?([a-z][\w-]*)'?(?:: \(name\) =>|\((?:name)?\) \{$)/gm),
    program: (_, args) => ({ command: process.execPath, args: [file, ...args] }),
  })
}

/** A suite whose checks are in one program, which reports them as those of the interop suite do. */
function programSuite({ program, cluster = { hasUsers: true }, ...suite }) {
  const run = ({ name, dir, kind, layout, checks, report }) =>
    withCluster({ kind, layout, dir, ...cluster }, ({ env, target }) =>
      runProgram({
        ...program(dir, checks),
        ...{ suite: name, env, logFile: join(dir, 'client.log'), limitMs: PROGRAM_MS_MAX, target, report },
      }),
    )
  return { ...suite, run }
}
