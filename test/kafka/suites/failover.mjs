// Java's client and librdkafka take the same steps, while replicas fail and logs lose their ends.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { projectDir } from '../../interop/runner/places.mjs'
import { Child, runToEnd } from '../../interop/runner/processes.mjs'
import { inSuite, java } from '../runner/build.mjs'
import { commandLineOf } from '../runner/cluster.mjs'
import { startAmongOthers } from '../runner/further-groups.mjs'

const TOPIC = 'orders'

const numbered = (prefix, count) => Array.from({ length: count }, (_, number) => `${prefix}-${number}`)

const checks = {
  async 'open-transaction'(scene) {
    const { brokers } = await scene.start({ shape: 'master-slave', brokerCount: 3 }, { inSyncReplicas: 2 })
    await scene.step(`begin ${TOPIC}`)
    await brokers[0].kill()
    await scene.promote(brokers[1])
    await scene.step('commit')
    await scene.step(`follow ${TOPIC}`)
    await scene.printed([...numbered('got java', 1000), ...numbered('got librdkafka', 1000)])
  },

  async 'async-master'(scene) {
    const each = (index) => (index === 0 ? { brokerRole: 'ASYNC_MASTER' } : {})
    const {
      brokers: [master, slave],
    } = await scene.start({ shape: 'master-slave', each }, {}, 2)
    await scene.step(`send ${TOPIC}`)
    await slave.stop()
    await scene.step(`send ${TOPIC}`, 'NOT_ENOUGH_REPLICAS')
    await scene.truncate(async () => {
      await master.kill()
      await slave.start()
      await scene.promote(slave)
    })
    await scene.step(`send ${TOPIC}`, 'NOT_ENOUGH_REPLICAS')
    await scene.commands.values('broker', 'set-replicas', 'group', '1', '--yes')
    await scene.step(`send ${TOPIC}`)
  },

  async 'three-of-three'(scene) {
    const cluster = await scene.start({ shape: 'raft' }, { raftLingerMs: 0 }, 3)
    await scene.step(`follow ${TOPIC}`)
    await scene.step(`send ${TOPIC}`)
    await scene.printed(['got one'])
    await (await cluster.leader()).kill()
    await cluster.settled()
    await scene.put(['later'])
    await scene.printed(['got later'])
    await scene.step(`send ${TOPIC}`, 'NOT_ENOUGH_REPLICAS')
  },

  async 'share-group'(scene) {
    const cluster = await scene.start({ shape: 'raft' }, { raftLingerMs: 0 })
    const shared = await scene.share()
    // the fetch that gets a record has acknowledged those before it
    for (const values of [numbered('early', 20), ['next'], ['last']]) {
      await scene.put(values)
      await shared(values)
    }
    await (await cluster.leader()).kill()
    await cluster.settled()
    await scene.put(numbered('late', 20))
    const lines = await shared(numbered('late', 20))
    assert.equal(lines.filter((line) => line.startsWith('early')).length, 20)
  },

  async restore(scene) {
    const broker = (await scene.start({ shape: 'single' }, {}, 2)).broker()
    const [backup, restored] = [join(scene.dir, 'backup'), join(scene.dir, 'restored')]
    await scene.step(`send ${TOPIC}`)
    assert.match(JSON.stringify(await scene.commands.run('doctor')), /Warning: min.insync.replicas of orders/)
    const shared = await scene.share()
    await scene.program('backup', backup, '--store-path-root-dir', broker.dir)
    // the backup lacks the epoch of the lost records
    await broker.restart()
    await scene.truncate(async () => {
      await broker.kill()
      await scene.program('restore', backup, '--store-path-root-dir', restored)
      await broker.start({ settings: { storePathRootDir: restored } })
    })
    await shared(numbered('new', 8))
  },
}

export const failoverSuite = {
  name: 'failover',
  needs: ['java4', 'python'],
  isLong: true,
  isTernmqOnly: true,
  names: () => Object.keys(checks),
  async run({ name, dir, layout, checks: wanted, report }) {
    for (const [check, run] of Object.entries(checks)) {
      if (wanted.length > 0 && !wanted.includes(check)) continue
      const scene = new Scene(join(dir, check), layout)
      await report.check(`${name} ${check}`, () => run(scene).finally(() => scene.ending.run()))
    }
  },
}

class Scene {
  ending = new Ending()
  #cluster
  #clients
  #bootstrap

  constructor(dir, layout) {
    this.layout = layout
    this.dir = dir
    mkdirSync(dir, { recursive: true })
  }

  async start({ each, ...shape }, settings, minInsync = 1) {
    const { dir, ending } = this
    const cluster = await startAmongOthers(dir, this.layout, {
      ...{ ...shape, t: ending, protocols: ['kafka'], settings: { grpcServerMode: 'disabled', ...settings } },
      each: (index) => ({ logPath: join(dir, `broker-${index}.log`), settings: each?.(index) }),
    })
    const bootstrap = cluster.brokers.map(({ host, ports }) => `${host}:${ports.kafka}`).join()
    const programs = {
      java: java({ main: 'interop.Stepped', args: [bootstrap], dir }),
      librdkafka: {
        command: inSuite('python/target/bin/python'),
        args: ['-B', inSuite('python/stepped.py'), bootstrap],
      },
    }
    this.#cluster = cluster
    this.#bootstrap = bootstrap
    this.#clients = Object.entries(programs).map(([name, program]) => {
      const lines = []
      const child = new Child({
        ...program,
        name,
        logFile: join(dir, `${name}.log`),
        onLine: (line) => lines.push(line),
      })
      ending.after(() => child.stop('SIGKILL'))
      return { name, child, lines }
    })
    this.commands = await commandLineOf(cluster)
    await this.commands.values(
      'topic',
      'create',
      TOPIC,
      ...(this.layout.shards ? ['--broker', 'group'] : []),
      '--queues',
      '1',
      '--config',
      `min.insync.replicas=${minInsync}`,
    )
    return cluster
  }

  /** Starts a share consumer. @returns a function that waits for values, and returns all that it has got */
  async share() {
    const { dir } = this
    const lines = []
    const args = ['--bootstrap-server', this.#bootstrap, '--topic', TOPIC]
    const child = new Child({
      ...java({ main: 'org.apache.kafka.tools.consumer.ConsoleShareConsumer', args, dir }),
      ...{ name: 'share', logFile: join(dir, 'share.log'), onLine: (line) => lines.push(line) },
    })
    this.ending.after(() => child.stop('SIGKILL'))
    const having = (values) => {
      for (const value of values) assert.ok(lines.includes(value), `the share consumer lacks ${value}`)
      return lines
    }
    // it begins at the end of the partition
    await eventually(() => this.put(['first']).then(() => having(['first'])))
    return (values) => eventually(() => having(values))
  }

  async step(text, expected = 'NONE') {
    for (const { child, lines, name } of this.#clients) {
      const from = lines.length
      child.write(text)
      const done = () =>
        lines.slice(from).find((line) => line.startsWith('done ')) ??
        assert.fail(`${name} is still at ${text}`)
      assert.equal(`${name} ${await eventually(done)}`, `${name} done ${expected}`)
    }
  }

  async printed(expected) {
    for (const { lines, name } of this.#clients)
      await eventually(() => {
        for (const line of expected) assert.ok(lines.includes(line), `${name} has not printed ${line}`)
      })
  }

  async promote({ address }) {
    await eventually(() => this.commands.values('broker', 'promote', address))
    await this.#cluster.settled()
  }

  async put(values) {
    const producer = (await this.#cluster.client()).producer()
    for (const body of values) await eventually(() => producer.send({ topic: TOPIC, body }))
  }

  program(...args) {
    const logFile = join(this.dir, `${args[0]}.log`)
    return runToEnd({
      name: args[0],
      command: process.execPath,
      args: [join(projectDir, './dist/program/main.js'), ...args],
      logFile,
      limitMs: 120_000,
    })
  }

  /** Consumers read records that `lose` removes. They return when the partition has passed their position. */
  async truncate(lose) {
    await this.step(`follow ${TOPIC}`)
    await this.step(`strict ${TOPIC}`)
    await this.put(numbered('lost', 5))
    await this.printed(['got lost-4', 'strict lost-4'])
    for (const { child } of this.#clients) child.kill('SIGSTOP')
    await lose()
    await this.put(numbered('new', 8))
    for (const { child } of this.#clients) child.kill('SIGCONT')
    await this.printed([...numbered('got new', 8), 'truncated'])
  }
}
