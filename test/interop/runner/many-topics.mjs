// A broker of TernMQ with more topics than fit into one frame, and a NameServer of RocketMQ.

import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { topicList } from './remoting-probe.mjs'
import { withTarget } from './targets.mjs'

const TOPIC_COUNT = 43_000
const WAIT_MS_MAX = 120_000

export const manyTopicsNames = ['all-topics', 'namesrv-restart']

export async function runManyTopics({ name, dir, report }) {
  const topics = Array.from({ length: TOPIC_COUNT }, (_, i) => String(i).padStart(127, 't'))
  await writeTopics(join(dir, 'broker/store/config'), topics)
  // with this setting, each part could delete the ones before it
  const settings = { deleteTopicWithBrokerRegistration: true }
  await withTarget(
    { kind: 'rocketmq', dir: join(dir, 'namesrv'), runs: 'namesrv', settings },
    async (namesrv) => {
      const broker = await namesrv.addBroker({ dir: join(dir, 'broker'), kind: 'ternmq', settings: {} })
      try {
        for (const check of manyTopicsNames) {
          if (check === 'namesrv-restart') await namesrv.killAndStart()
          await report.check(`${name} ${check}`, () =>
            eventually(() => assertRegistered(namesrv, topics), { withinMs: WAIT_MS_MAX, everyMs: 500 }),
          )
        }
      } finally {
        await broker.kill()
      }
    },
  )
}

async function writeTopics(configDir, topics) {
  const configOf = (topicName) => [topicName, { topicName, readQueueNums: 8, writeQueueNums: 8, perm: 6 }]
  await mkdir(configDir, { recursive: true })
  const topicConfigTable = Object.fromEntries(topics.map(configOf))
  await writeFile(join(configDir, 'topics.json'), JSON.stringify({ topicConfigTable }))
}

async function assertRegistered(namesrv, topics) {
  const port = Number(namesrv.namesrv.split(':')[1])
  const known = new Set(await topicList(port))
  const count = topics.filter((topic) => !known.has(topic)).length
  assert.equal(count, 0, `the NameServer lacks ${count} topics`)
}
