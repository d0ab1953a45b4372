// Kafka Connect copies a file through a topic into another file.
import assert from 'node:assert/strict'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { properties } from '../../interop/runner/targets.mjs'
import { scenarioSuite } from '../runner/scenarios.mjs'

const CONNECT = 'org.apache.kafka.connect'

/** A worker, its two connectors and their files. */
class Copy {
  #scenario
  #text = ''
  #worker
  #url

  constructor(scenario) {
    this.#scenario = scenario
  }

  get #connectors() {
    const { name, dir } = this.#scenario
    return [
      {
        name: `${name}-source`,
        'connector.class': 'FileStreamSource',
        topic: `${name}.lines`,
        file: join(dir, 'in.txt'),
      },
      {
        name: `${name}-sink`,
        'connector.class': 'FileStreamSink',
        topics: `${name}.lines`,
        file: join(dir, 'out.txt'),
      },
    ]
  }

  async startStandalone() {
    const files = await Promise.all(this.#connectors.map((settings) => this.#save(settings.name, settings)))
    await this.#start('ConnectStandalone', { 'offset.storage.file.filename': 'offsets' }, files)
  }

  /** The worker keeps its connectors and offsets in compacted topics. */
  async startDistributed() {
    const storage = ['config', 'offset', 'status'].flatMap((kind) => [
      [`${kind}.storage.topic`, `connect-${kind}`],
      [`${kind}.storage.replication.factor`, 1],
    ])
    const settings = {
      'group.id': 'workers',
      'exactly.once.source.support': 'enabled',
      'scheduled.rebalance.max.delay.ms': 0,
    }
    await this.#start('ConnectDistributed', { ...settings, ...Object.fromEntries(storage) })
  }

  async addConnectors() {
    for (const settings of this.#connectors) {
      await this.#worker.until(async () => {
        const request = {
          method: 'PUT',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify(settings),
        }
        const response = await fetch(`${this.#url}/connectors/${settings.name}/config`, request)
        assert.ok(response.ok, await response.text())
      })
    }
  }

  /** Adds lines to the input, and waits until the output has each line once. */
  async copy() {
    const { dir } = this.#scenario
    // ASCII only: the source saves its position in characters, and continues at that byte
    const lines = Array.from({ length: 200 }, (_, at) => `line ${this.#text.length} ${at}\n`).join('')
    this.#text += lines
    await appendFile(join(dir, 'in.txt'), lines)
    await this.#worker.until(async () => {
      const copied = await readFile(join(dir, 'out.txt'), 'utf8')
      assert.ok(
        copied === this.#text,
        `the output differs: ${copied.length} characters, expected ${this.#text.length}`,
      )
    })
  }

  stop() {
    return this.#worker.stop()
  }

  async #start(main, settings, connectorFiles = []) {
    const { name, cluster, topics } = this.#scenario
    await topics.create(`${name}.lines`)
    this.#url ??= `http://127.0.0.1:${(await freePorts()).http}`
    const file = await this.#save('worker', {
      'bootstrap.servers': cluster.plain,
      listeners: this.#url,
      'key.converter': `${CONNECT}.json.JsonConverter`,
      'value.converter': `${CONNECT}.json.JsonConverter`,
      'plugin.discovery': 'service_load',
      ...settings,
    })
    this.#worker = this.#scenario.start(`${CONNECT}.cli.${main}`, [file, ...connectorFiles])
  }

  async #save(name, settings) {
    const file = join(this.#scenario.dir, `${name}.properties`)
    await writeFile(file, properties(settings))
    return file
  }
}

const checks = {
  async standalone(scenario) {
    const files = new Copy(scenario)
    await files.startStandalone()
    await files.copy()
    await files.copy()
  },

  async 'standalone-restart'(scenario) {
    const files = new Copy(scenario)
    await files.startStandalone()
    await files.copy()
    await files.stop()
    await files.startStandalone()
    await files.copy()
  },

  async 'distributed-restart'(scenario) {
    const files = new Copy(scenario)
    await files.startDistributed()
    await files.addConnectors()
    await files.copy()
    await files.stop()
    await files.startDistributed()
    await files.copy()
  },
}

export const connectSuite = scenarioSuite({ name: 'connect', checks, short: ['standalone'] })
