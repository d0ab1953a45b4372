// A word count with Kafka Streams (java/streams/WordCount.java).
import assert from 'node:assert/strict'
import { mkdtemp, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { deleteExpiredLog } from '../../interop/runner/remoting-probe.mjs'
import { commandLineOf } from '../runner/cluster.mjs'
import { scenarioSuite } from '../runner/scenarios.mjs'

const LOG_FILE_BYTES = 65_536
const WORD_COUNT = 40

/** The topics of a word count, and the counts that it must reach. */
class WordCount {
  #scenario
  #guarantee
  #expected = new Map()
  #results
  #program

  constructor(scenario, guarantee) {
    this.#scenario = scenario
    this.#guarantee = guarantee
  }

  /** Starts the program with an empty folder for its state. */
  async start() {
    const { name, dir, cluster, topics } = this.#scenario
    for (const topic of ['lines', 'counts']) await topics.create(`${name}.${topic}`, 2)
    this.#results ??= await topics.follow(`${name}.counts`)
    const stateDir = await mkdtemp(join(dir, 'state-'))
    this.#program = this.#scenario.start('WordCount', [cluster.plain, name, this.#guarantee, stateDir])
  }

  /** Sends word n in n + 1 lines. */
  async send() {
    const words = Array.from({ length: WORD_COUNT }, (_, at) => `word${at}`)
    for (const [at, word] of words.entries())
      this.#expected.set(word, (this.#expected.get(word) ?? 0) + at + 1)
    const lines = words.map((_, at) => words.slice(at).join(' '))
    await this.#scenario.topics.send(`${this.#scenario.name}.lines`, lines)
  }

  /** Sends words, and waits until the last result of each is right. */
  async count() {
    await this.send()
    await this.#program.until(() =>
      assert.deepEqual(new Map(this.#results.map(([word, count]) => [word, Number(count)])), this.#expected),
    )
  }

  stop(signal) {
    return this.#program.stop(signal)
  }
}

async function countTwice(scenario, guarantee) {
  const counter = new WordCount(scenario, guarantee)
  await counter.start()
  await counter.count()
  await counter.count()
  // Streams deletes what it has read from its topic for repartitioning
  const topic = `${scenario.name}-counts-repartition`
  await eventually(async () => {
    await counter.count()
    for (const { low } of await scenario.topics.admin.fetchTopicOffsets(topic))
      assert.ok(Number(low) > 0, `nothing of ${topic} is deleted`)
  })
}

export const streamsSuite = scenarioSuite({
  name: 'streams',
  checks: {
    'word-count': (scenario) => countTwice(scenario, 'at_least_once'),
    'word-count-exactly-once': (scenario) => countTwice(scenario, 'exactly_once_v2'),

    async 'word-count-killed'(scenario) {
      const counter = new WordCount(scenario, 'exactly_once_v2')
      await counter.start()
      await counter.count()
      for (let round = 0; round < 5; round++) await counter.send()
      await counter.stop('SIGKILL')
      await counter.start()
      await counter.count()
    },
  },
  short: ['word-count'],
})

/** Fills the log with other records, and waits until each file that it had before is deleted. */
async function expireLog({ cluster, topics, name }) {
  const logFiles = async () =>
    (await readdir(cluster.target.storeDir, { recursive: true })).filter((file) =>
      /commitlog\/\d+$/.test(file),
    )
  const before = await eventually(logFiles)
  assert.ok(before.length > 0)
  await topics.create('filler', cluster.layout.shards)
  const commands = await commandLineOf(cluster.target)
  await eventually(async () => {
    await topics.send('filler', Array(4).fill('x'.repeat(LOG_FILE_BYTES / 8)))
    await commands.values('broker', 'clean-log')
    // that command asks only leaders, and followers would wait for `deleteWhen`
    for (const { address } of await commands.value('broker', 'list'))
      await deleteExpiredLog(Number(address.split(':')[1]))
    assert.deepEqual(
      (await logFiles()).filter((file) => before.includes(file)),
      [],
      'log files that are left',
    )
    // so the counts cannot come from the input. Records in segments can outlast their log file
    for (const { low, high } of await topics.admin.fetchTopicOffsets(`${name}.lines`)) assert.equal(low, high)
  })
}

async function countAfterRetention(scenario, guarantee) {
  const counter = new WordCount(scenario, guarantee)
  await counter.start()
  await counter.count()
  await counter.count()
  await counter.stop()
  await expireLog(scenario)
  await scenario.cluster.target.killAndStart()
  await counter.start()
  await counter.count()
}

export const retentionSuite = scenarioSuite({
  name: 'streams-retention',
  settings: { mappedFileSizeCommitLog: LOG_FILE_BYTES, fileReservedTime: 0 },
  checks: {
    'state-after-retention': (scenario) => countAfterRetention(scenario, 'at_least_once'),
    'state-after-retention-exactly-once': (scenario) => countAfterRetention(scenario, 'exactly_once_v2'),
  },
  short: ['state-after-retention-exactly-once'],
  isTernmqOnly: true,
})

/** A store that was last used by a slave may lack the end of the log, so its broker refuses all present producers. */
async function takeOver({ layout, target, settings }) {
  // the brokers of a supervisor cannot be slaves
  if (layout.shards || layout.replicas) return target.killAndStart()
  await target.kill()
  await target.startAs({ ...settings, brokerRole: 'SLAVE', brokerId: 1 })
  await target.stop()
  await target.startAs(settings)
}

export const takeoverSuite = scenarioSuite({
  name: 'streams-takeover',
  checks: {
    async 'word-count-goes-on'(scenario) {
      const counter = new WordCount(scenario, 'exactly_once_v2')
      await counter.start()
      await counter.count()
      // each round meets the transaction at another step
      for (const pauseMs of [0, 10, 30, 100]) {
        await counter.send()
        await sleep(pauseMs)
        await takeOver(scenario.cluster)
        await counter.count()
      }
    },
  },
  short: ['word-count-goes-on'],
  isLong: true,
  isTernmqOnly: true,
})
