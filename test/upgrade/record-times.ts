import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import kafkajs from 'kafkajs'
import { eventually } from '../harness/eventually.ts'
import { newBucket } from './copies.ts'
import { Group } from './group.ts'
import { THIS_BUILD, V0_12 } from './releases.ts'
import { kafkaAt, withAdmin } from './samples/kafka.ts'
import type { Scenario } from './scenario.ts'

const TOPIC = 'mirrored'
const BY_RECORD_TIME = 'ternmq.retention.by.record.time'
const DAY_MS = 86_400_000
const ROUND_COUNT = 200

export const recordTimeScenarios: readonly Scenario[] = [
  {
    release: V0_12,
    name: 'finds mirrored records in the segments and volumes of both releases, and keeps them',
    run,
  },
]

async function run(t: TestContext): Promise<void> {
  const tieredStoreUrl = newBucket(t)
  const tier = { tieredStoreUrl, tieredStoreUploadIntervalMs: 200, tieredStoreIndexEntries: 0 }
  const group = await Group.start(t, V0_12, { settings: { ...tier, fileReservedTime: 0 } })
  const firstMs = Date.now() - 30 * DAY_MS
  const volumeCount = (): number =>
    readdirSync(fileURLToPath(tieredStoreUrl), { recursive: true }).filter((name) =>
      name.includes('-volume-'),
    ).length
  const configEntries = [{ name: 'retention.ms', value: String(DAY_MS) }]
  await withAdmin(await group.site(), (admin) =>
    admin.createTopics({ topics: [{ topic: TOPIC, configEntries }] }),
  )
  let count = 0
  const search = async (): Promise<void> =>
    withAdmin(await group.site(), async (admin) => {
      for (let offset = 0; offset < count; offset += 37) {
        const [found] = await admin.fetchTopicOffsetsByTimestamp(TOPIC, firstMs + 1000 * offset - 1)
        assert.equal(found?.offset, String(offset))
      }
    })
  for (const next of [THIS_BUILD, V0_12, THIS_BUILD]) {
    const before = volumeCount()
    const producer = kafkaAt(await group.site()).producer()
    await producer.connect()
    await eventually(async () => {
      for (const end = count + ROUND_COUNT; count < end; count++) {
        const message = { value: Buffer.alloc(30_000, 'x'), timestamp: String(firstMs + 1000 * count) }
        await producer.send({ topic: TOPIC, messages: [message] })
      }
      await group.cli.run('broker', 'clean-log')
      assert.ok(volumeCount() > before)
    })
    await producer.disconnect()
    await group.restart(next)
    await search()
  }
  await group.cli.json('cluster', 'upgrade', '--yes')
  const { resources } = await withAdmin(await group.site(), (admin) =>
    admin.describeConfigs({
      includeSynonyms: false,
      resources: [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: TOPIC, configNames: [BY_RECORD_TIME] }],
    }),
  )
  assert.equal(resources[0]?.configEntries[0]?.configValue, 'false')
}
