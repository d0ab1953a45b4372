import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { RetentionChange } from '#ternmq/protocol/body/topic-retention.ts'
import { startCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { MAIN } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { SETTINGS } from './group.ts'
import { V0_2 } from './releases.ts'
import { kafkaAt } from './samples/kafka.ts'
import type { Scenario } from './scenario.ts'

const KAFKA_TOPICS = [
  { topic: 'again', configEntries: [{ name: 'retention.ms', value: '1000' }] },
  { topic: 'sized', configEntries: [{ name: 'retention.bytes', value: '1' }] },
  { topic: 'timed', configEntries: [{ name: 'retention.ms', value: '1000' }] },
  { topic: 'trimmed' },
]
const UNTOUCHED = { again: 0, reserved: 0, sized: 0, timed: 0, trimmed: 0 }

export const adoptionScenarios: readonly Scenario[] = [
  {
    release: V0_2,
    name: 'hides nothing for stored retention settings until they are set again or adopted',
    run: adopt,
  },
]

async function adopt(t: TestContext): Promise<void> {
  const cluster = await startCluster({
    t,
    shape: 'single',
    main: V0_2.main,
    protocols: ['kafka'],
    settings: SETTINGS,
  })
  const [broker, cli, client] = [await cluster.leader(), new TestCli(cluster), await cluster.client()]
  const admin = kafkaAt(broker).admin()
  try {
    await admin.createTopics({ topics: KAFKA_TOPICS.map((each) => ({ ...each, numPartitions: 1 })) })
    await cli.json('topic', 'create', 'reserved', '--queues', '1', '--attributes', '+reserve.time=720')
    for (const topic of Object.keys(UNTOUCHED))
      for (const body of ['a', 'b', 'c']) await client.producer().send({ topic, body })
    // KafkaJS deletes only in topics whose leaders it has cached
    await admin.fetchTopicOffsets('trimmed')
    await admin.deleteTopicRecords({ topic: 'trimmed', partitions: [{ partition: 0, offset: '1' }] })
  } finally {
    await admin.disconnect()
  }
  /** Applies all retentions, and compares where RocketMQ's consumers begin. */
  const expectStarts = (expected: typeof UNTOUCHED): Promise<void> =>
    eventually(async () => {
      await cli.json('broker', 'clean-log')
      for (const [topic, start] of Object.entries(expected))
        assert.equal(
          await client.admin.minOffset({ topic, brokerName: SETTINGS.brokerName, queueId: 0 }),
          start,
          topic,
        )
    })

  await broker.restart({ main: MAIN })
  await expectStarts(UNTOUCHED)
  await cli.json('topic', 'create', 'again', '--retention', '1s')
  await eventually(async () => {
    const [row] = await cli.rows<{ adoptions: RetentionChange[] }>('cluster', 'upgrade', '--dry-run')
    assert.deepEqual(
      row?.adoptions.map(({ deletedCount, settings, topic }) => `${topic} ${settings} ${deletedCount}`),
      [
        'reserved reserve.time=720 0',
        'sized retention.bytes=1 2',
        'timed retention.ms=1000 3',
        'trimmed deleted records 1',
      ],
    )
  })
  await expectStarts({ ...UNTOUCHED, again: 3 })
  await cli.json('cluster', 'upgrade', '--yes')
  await expectStarts({ again: 3, reserved: 0, sized: 2, timed: 3, trimmed: 1 })
}
