// A job of Flink reads one topic, numbers the messages of each key, and writes them to another topic. The
// numbers are right only if the job reads each key in order, and its state counts each message once.
import assert from 'node:assert/strict'
import { readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { deliveryChecks } from '../runner/checks.mjs'
import { eventually } from '../runner/eventually.mjs'
import { copySettings } from '../runner/files.mjs'
import { Flow } from '../runner/flow.mjs'
import { compile, javaNeeds } from '../runner/java.mjs'
import { lineSource } from '../runner/samples.mjs'
import { Service } from '../runner/service.mjs'

const KEY_COUNT = 20

export const flink = {
  title: 'a job of Flink 1.15.0 reads and writes with rocketmq-flink',
  given: {
    option: 'jar',
    what: 'the connector with its dependencies, from github.com/apache/rocketmq-flink at commit 5e13440',
  },
  needs: javaNeeds,
  broker: {
    topics: ['clicks', 'counts'],
    groups: ['flink'],
    user: 'flink',
    rights: { 'Topic:clicks': 'Sub', 'Group:flink': 'Sub', 'Topic:counts': 'Pub' },
  },
  async checks({ broker, dir, file }) {
    await copySettings('runner/logback.xml', join(dir, 'logback.xml'), broker)
    const opens = ['java.lang', 'java.util', 'java.nio']
    const program = await compile({ name: 'flink', main: 'CountJob', dir, jars: [file], opens })
    const checkpoints = join(dir, 'checkpoints')
    const args = [...program.args, broker.namesrv, pathToFileURL(checkpoints).href]
    const service = new Service({ name: 'flink', ...program, args, dir, ready: /Completed checkpoint/ })
    await service.start()
    const itemsOf = ({ text }) => [{ value: text }]
    const flow = new Flow({ broker, service, topic: 'counts', produce: clickSource(broker), itemsOf })
    const { content, ...failures } = deliveryChecks({
      ...{ broker, service, flow },
      // if the sink has nothing left to send, only the source notices the outage
      brokerMissed: /from RUNNING to FAILED|Can not find Message Queue/,
      // its input is in the broker too
      produceInOutage: () => undefined,
      startAgain: async () => service.start([await newestCheckpoint(checkpoints)]),
    })
    return { content, offsets: () => eventually(() => expectCommitted(broker)), ...failures }
  },
}

function clickSource(broker) {
  const producer = broker.client.producer({ group: 'clicks', timeoutMs: 30_000 })
  const nextLines = lineSource()
  let count = 0
  return async () => {
    const items = []
    for (const line of nextLines()) {
      const key = `user-${count % KEY_COUNT}`
      await producer.send({ topic: 'clicks', body: `${key}|${line}` }, { hashKey: key })
      items.push({ value: `${Math.floor(count++ / KEY_COUNT) + 1}|${key}|${line}` })
    }
    return items
  }
}

/** The broker must know the progress of the job, so that it can show its backlog. */
async function expectCommitted({ client: { admin } }) {
  const queues = await admin.queues('clicks')
  const ends = await Promise.all(queues.map((queue) => admin.maxOffset(queue)))
  const committed = await Promise.all(queues.map((queue) => admin.committedOffset('flink', queue)))
  assert.deepEqual(committed, ends)
  return `the group has committed ${committed.join(', ')}`
}

async function newestCheckpoint(dir) {
  const names = (await readdir(dir, { recursive: true })).filter((name) => name.endsWith('/_metadata'))
  const files = await Promise.all(
    names.map(async (name) => ({ path: join(dir, name), atMs: (await stat(join(dir, name))).mtimeMs })),
  )
  return dirname(files.sort((a, b) => b.atMs - a.atMs)[0].path)
}
