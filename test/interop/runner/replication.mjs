// A master and its slave, one of them TernMQ and the other one RocketMQ, with the traffic of
// official clients.

import assert from 'node:assert/strict'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { TestCli } from '#ternmq/test/harness/test-cli.ts'
import { javaProgram } from './java-program.mjs'
import { LineProgram } from './line-program.mjs'
import { differenceOf, logFiles } from './log-files.mjs'
import { replicationStatus } from './remoting-probe.mjs'
import { Target } from './targets.mjs'

const STORY_MS_MAX = 600_000
const COPY_MS_MAX = 60_000

/** A refused slave connects again after 5 s. */
const RETRY_MS = 7000

/**
 * Master and slave by target, and checks that fail with them. A new slave of RocketMQ gets only the
 * last log file of a RocketMQ master, and no committed offsets. It does not notice that it has
 * diverged.
 */
const pairs = {
  ternmq: [
    { master: 'ternmq', slave: 'rocketmq', lacks: [] },
    { master: 'rocketmq', slave: 'ternmq', lacks: [] },
  ],
  rocketmq: [
    {
      master: 'rocketmq',
      slave: 'rocketmq',
      lacks: [
        'catalogue',
        'far-behind',
        'tables',
        'offsets-at-slave',
        'slave-serves',
        'takeover',
        'diverged-slave',
        'one-other-message',
        'other-file-size',
      ],
    },
  ],
}

const common = { mappedFileSizeCommitLog: 65_536, slaveReadEnable: true }
const roles = {
  syncMaster: { ...common, brokerId: 0, brokerRole: 'SYNC_MASTER', inSyncReplicas: 2, slaveTimeout: 3000 },
  asyncMaster: { ...common, brokerId: 0, brokerRole: 'ASYNC_MASTER' },
  slave: { ...common, brokerId: 1, brokerRole: 'SLAVE' },
}

/** Level and duration of some of RocketMQ's default delays. */
const SHORT_DELAY = [1, 1000]
const DELAY = [3, 10_000]

/** Checks of each pair, in this order. Each one continues where the one before has ended. */
const story = {
  'empty-slave': async (pair) => {
    if (!pair.kinds.lacks.includes('far-behind')) await pair.send('unwaited', 'now', 50, 8000)
    pair.slave = await pair.namesrv.addBroker({
      dir: join(pair.dir, 'slave'),
      kind: pair.kinds.slave,
      settings: roles.slave,
    })
    await pair.expectEqualLogs()
  },
  catalogue: async (pair) => {
    const dir = join(pair.dir, 'keeper')
    const keeper = await pair.namesrv.addBroker({
      dir,
      brokerName: 'keeper',
      kind: 'ternmq',
      settings: common,
    })
    const cli = new TestCli(pair.namesrv)
    const isTernmq = pair.kinds.master === 'ternmq'
    try {
      const rows = await cli.json('cluster', 'upgrade', '--keeper', 'keeper', '--yes')
      assert.deepEqual(
        rows.map(({ catalogue }) => catalogue ?? 'outside'),
        [isTernmq ? 'joined' : 'outside', 'keeper'],
      )
      await cli.json('topic', 'create', 'shared')
      await eventually(async () => (await cli.json('topic', 'route', 'shared')).length === 2)
      // the later checks restart the master
      if (isTernmq) await cli.json('cluster', 'move-catalogue', 'broker-a')
    } finally {
      await keeper.stop()
    }
  },
  'one-by-one': async (pair) => {
    await pair.send('until', 'now', 'SEND_OK')
    await pair.send('send', 'now', 100, 100)
    await pair.send('delay', 'delivered', 5, ...SHORT_DELAY)
    await pair.expectEqualLogs()
  },
  'large-messages': async (pair) => {
    await pair.send('send', 'now', 10, 60_000)
    await pair.expectEqualLogs()
  },
  batches: async (pair) => {
    for (let count = 1; count <= 64; count *= 2) await pair.send('batch', 'now', count, 300)
    await pair.expectEqualLogs()
  },
  'ends-of-files': async (pair) => {
    // sizes that leave different rests
    for (let bytes = 1000; bytes < 30_000; bytes += 997) await pair.send('send', 'now', 1, bytes)
    await pair.send('unwaited', 'now', 300, 1000)
    await pair.expectEqualLogs()
  },
  'restarted-slave': async (pair) => {
    await pair.slave.restart()
    await pair.send('until', 'now', 'SEND_OK')
    await pair.expectEqualLogs()
  },
  'no-slave': async (pair) => {
    await pair.slave.kill()
    const tookMs = await pair.send('until', 'now', 'FLUSH_SLAVE_TIMEOUT')
    if (tookMs < 2900 || tookMs > 8000) throw new Error(`the send took ${tookMs} ms instead of 3 s`)
  },
  'killed-slave-far-behind': async (pair) => {
    await pair.send('unwaited', 'now', 100, 10_000)
    await pair.slave.startAs(roles.slave)
    await pair.send('until', 'now', 'SEND_OK')
    await pair.expectEqualLogs()
  },
  'restarted-master': async (pair) => {
    await pair.master.restart()
    await pair.send('until', 'now', 'SEND_OK')
    await pair.send('send', 'now', 20, 5000)
    await pair.expectEqualLogs()
  },
  'killed-master': async (pair) => {
    await pair.master.killAndStart()
    await pair.send('until', 'now', 'SEND_OK')
    await pair.send('send', 'now', 20, 5000)
    await pair.expectEqualLogs()
  },
  tables: async (pair) => {
    await pair.send('consume', pair.master.broker, 'delivered', 'old-group')
    await pair.send('consume', pair.master.broker, 'now', 'old-group')
    await pair.send('tables', pair.slave.broker, 'now', 'old-group')
  },
  'offsets-at-slave': async (pair) => {
    await pair.send('send', 'now', 20, 100)
    await pair.expectEqualLogs()
    await pair.master.kill()
    await pair.send('consume', pair.slave.broker, 'now', 'old-group')
    await pair.master.startAs(roles.syncMaster)
    await pair.send('tables', pair.master.broker, 'now', 'old-group')
    await pair.send('until', 'now', 'SEND_OK')
  },
  'slave-serves': async (pair) => {
    await pair.send('send', 'now', 20, 100)
    await pair.send('delay', 'later', 5, ...DELAY)
    await pair.expectEqualLogs()
    await pair.master.kill()
    await pair.send('consume', pair.slave.broker, 'now', 'old-group')
    await pair.send('consume', pair.slave.broker, 'now', 'new-group')
  },
  takeover: async (pair) => {
    await pair.slave.stop()
    await pair.slave.startAs(roles.asyncMaster)
    await pair.send('send', 'now', 20, 5000)
    await pair.send('consume', pair.slave.broker, 'now', 'old-group')
    await pair.send('consume', pair.slave.broker, 'later', 'old-group')
    await pair.send('consume', pair.slave.broker, 'delivered', 'old-group')
  },
  'diverged-slave': async (pair) => {
    await pair.slave.stop()
    const before = await logFiles(pair.slave.storeDir)
    await pair.master.startAs(roles.asyncMaster)
    await pair.slave.startAs(roles.slave)
    await pair.expectRefused()
    await pair.send('unwaited', 'now', 50, 8000)
    // a new process of the master knows nothing about the slaves of the one before
    if (pair.kinds.master === 'ternmq') await pair.master.restart()
    await sleep(RETRY_MS)
    await pair.expectRefused()
    const difference = differenceOf(before, await logFiles(pair.slave.storeDir))
    if (difference) throw new Error(`the refused slave has changed its log: ${difference}`)
  },
  'one-other-message': async (pair) => {
    await pair.slave.stop()
    await rm(pair.slave.storeDir, { recursive: true })
    await pair.slave.startAs(roles.slave)
    await pair.expectEqualLogs()
    await Promise.all([pair.master.stop(), pair.slave.stop()])
    await pair.slave.startAs(roles.asyncMaster)
    // a slave of RocketMQ copies topics once a minute
    await pair.send('topic', 'now', 2)
    await pair.send('until', 'now', 'SEND_OK')
    await pair.slave.stop()
    await pair.master.startAs(roles.asyncMaster)
    // a longer one, so that the slave ends within it. The client first has the old route
    await untilNoProblem(() => pair.send('send', 'now', 1, 200).then(() => undefined, messageOf))
    await pair.send('send', 'now', 20, 200)
    await pair.master.restart()
    await pair.slave.startAs(roles.slave)
    await pair.expectRefused()
  },
  'other-file-size': async (pair) => {
    await pair.slave.stop()
    await rm(pair.slave.storeDir, { recursive: true })
    await pair.slave.startAs({ ...roles.slave, mappedFileSizeCommitLog: 2 * common.mappedFileSizeCommitLog })
    await pair.expectRefused(({ problem }) => problem.includes('mappedFileSizeCommitLog'))
  },
}

/** A NameServer, a master and its slave, and the program with the clients. */
class Pair {
  slave
  #traffic

  constructor({ dir, kinds, namesrv, master, traffic }) {
    this.dir = dir
    this.kinds = kinds
    this.namesrv = namesrv
    this.master = master
    this.#traffic = traffic
  }

  /** Starts all but the slave. */
  static async start({ dir, kinds }) {
    const namesrv = await Target.start({ kind: kinds.master, dir: join(dir, 'namesrv'), runs: 'namesrv' })
    const master = await namesrv.addBroker({ dir: join(dir, 'master'), settings: roles.syncMaster })
    const traffic = new LineProgram({
      ...javaProgram({ module: 'client5', serialization: 'JSON', program: 'traffic', dir, target: master }),
      name: 'traffic',
      logFile: join(dir, 'client.log'),
      limitMs: STORY_MS_MAX,
    })
    const pair = new Pair({ dir, kinds, namesrv, master, traffic })
    await traffic.started
    await pair.send('topic', 'now', 2)
    await pair.send('topic', 'delivered', 2)
    await pair.send('topic', 'later', 2)
    return pair
  }

  /**
   * Executes a command of the Java program.
   * @returns its number
   */
  async send(...words) {
    const [word, ...rest] = (await this.#traffic.request(words)).split(' ')
    if (word !== '@done') throw new Error(`${words.join(' ')}: ${rest.join(' ')}`)
    return Number(rest[0])
  }

  /** Waits until both brokers have the same log, byte for byte. */
  async expectEqualLogs() {
    await untilNoProblem(async () =>
      differenceOf(await logFiles(this.master.storeDir), await logFiles(this.slave.storeDir)),
    )
  }

  /** Waits until the TernMQ broker of the pair reports why it refuses. Default: the slave has diverged. */
  async expectRefused(hasReason = ({ isDiverged }) => isDiverged) {
    const isSlave = this.kinds.slave === 'ternmq'
    const port = (isSlave ? this.slave : this.master).broker.split(':')[1]
    await untilNoProblem(async () => {
      const status = await replicationStatus(Number(port))
      const replicas = isSlave ? [status.self] : status.slaves
      return replicas.some(hasReason) ? undefined : `the slave was not refused: ${JSON.stringify(status)}`
    })
  }

  async stop() {
    await Promise.all([this.#traffic, this.slave, this.master, this.namesrv].map((each) => each?.kill()))
  }
}

const messageOf = ({ message }) => message

/** @param probe returns what is wrong; undefined if nothing is */
async function untilNoProblem(probe) {
  const isFinal = (error) => !(error instanceof assert.AssertionError)
  await eventually(async () => assert.ifError(await probe()), {
    withinMs: COPY_MS_MAX,
    everyMs: 100,
    isFinal,
  })
}

export const replicationNames = Object.keys(story)

/** @param checks the stories end after the last one of these. Empty: all */
export async function runReplication({ name, dir, kind, checks, report }) {
  const names = replicationNames
  const end = checks.length > 0 ? Math.max(...checks.map((check) => names.indexOf(check))) + 1 : names.length
  const runs = pairs[kind].map((kinds) => {
    const chosen = names.slice(0, end).filter((check) => !kinds.lacks.includes(check))
    return runStory({ name, dir, kinds, chosen, report })
  })
  await Promise.all(runs)
}

async function runStory({ name, dir, kinds, chosen, report }) {
  const suite = `${name}-${kinds.master}-${kinds.slave}`
  const storyDir = join(dir, suite)
  await mkdir(storyDir)
  let pair
  try {
    pair = await Pair.start({ dir: storyDir, kinds })
    for (const check of chosen) await report.check(`${suite} ${check}`, () => story[check](pair))
  } catch (error) {
    report.fail(`${suite} target`, error.message)
  } finally {
    await pair?.stop()
  }
}
