// KafkaJS has neither kind of group, so these samples use the client of the unit tests.
import assert from 'node:assert/strict'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import {
  ConsumerGroupDescribe,
  ConsumerGroupHeartbeat,
} from '#ternmq/modules/kafka/gateway/consumer-groups/consumer-api.ts'
import { OffsetCommit } from '#ternmq/modules/kafka/gateway/groups/offset-commit.ts'
import { ShareGroupHeartbeat } from '#ternmq/modules/kafka/gateway/share/member-calls.ts'
import { ShareAcknowledge, ShareFetch } from '#ternmq/modules/kafka/gateway/share/share-api.ts'
import { IncrementalAlterConfigs } from '#ternmq/modules/kafka/gateway/topics/alter-configs.ts'
import { ResourceType } from '#ternmq/modules/kafka/gateway/topics/describe-configs.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { acquiredIn } from '#ternmq/modules/kafka/test-kit/test-sharer.ts'
import { eventually } from '../../harness/eventually.ts'
import { logIn } from '../../harness/kafka-login.ts'
import { clientAt, type Site } from '../group.ts'
import { listedPorts, produce, withAdmin } from './kafka.ts'
import { createQueue } from './rocketmq.ts'
import type { Check, Sample } from './sample.ts'

const [ACCEPT, RELEASE] = [1, 2]
const LAST_EPOCH = -1

export const kafkaGroupSamples: readonly Sample[] = [
  {
    about: 'a group with group.protocol=consumer',
    level: 8,
    protocols: ['kafka'],
    write: writeConsumerGroup,
  },
  { about: 'a share group', level: 8, protocols: ['kafka'], write: writeShareGroup },
]

async function withClient<Result>(
  { t, user }: Site,
  port: number,
  use: (client: TestKafkaClient) => Promise<Result>,
): Promise<Result> {
  const client = user
    ? await logIn(t, `127.0.0.1:${port}`, user)
    : new TestKafkaClient(await new RealNet(SILENT_LOG).connect({ host: '127.0.0.1', port }, 10_000))
  return use(client).finally(() => client.close())
}

/** Tries the brokers in turn until `use` succeeds. */
async function atCoordinator<Result>(
  site: Site,
  use: (client: TestKafkaClient) => Promise<Result>,
): Promise<Result> {
  const ports = await listedPorts(site)
  let turn = 0
  return eventually(() => withClient(site, ports[turn++ % ports.length] ?? 0, use), {
    what: 'the coordinator',
  })
}

async function fillTopic(site: Site, topic: string): Promise<void> {
  await using client = await clientAt(site)
  await createQueue(site, client, topic)
  await produce(
    site,
    topic,
    [...'abc'].map((value) => ({ value })),
  )
}

async function writeConsumerGroup(site: Site, name: string): Promise<Check> {
  await fillTopic(site, name)
  const member = { groupId: name, memberId: 'one' }
  await atCoordinator(site, async (client) => {
    const joined = await client.ask(ConsumerGroupHeartbeat, {
      ...member,
      names: [name],
      rebalanceTimeoutMs: 1000,
    })
    assert.equal(joined.errorCode, 0)
    const topics = [{ name, partitions: [{ partition: 0, offset: 2, metadata: 'two' }] }]
    await client.ask(OffsetCommit, { ...member, generation: joined.epoch, topics })
  })

  return async (later) => {
    await atCoordinator(later, async (client) => {
      const { groups } = await client.ask(ConsumerGroupDescribe, { groups: [name] })
      assert.equal(groups[0]?.errorCode, 0)
    })
    const offsets = await withAdmin(later, (admin) => admin.fetchOffsets({ groupId: name, topics: [name] }))
    assert.deepEqual(offsets[0]?.partitions, [{ partition: 0, offset: '2', metadata: 'two' }])
  }
}

/** Of three records, the second is accepted. */
async function writeShareGroup(site: Site, name: string): Promise<Check> {
  await fillTopic(site, name)
  const member = { groupId: name, memberId: 'one' }
  const topicId = await atCoordinator(site, async (client) => {
    const configs = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
    const { resources } = await client.ask(IncrementalAlterConfigs, {
      resources: [{ type: ResourceType.GROUP, name, configs }],
    })
    assert.equal(resources[0]?.errorCode, 0)
    const { assignment } = await client.ask(ShareGroupHeartbeat, { ...member, names: [name] })
    return assignment?.topics[0]?.topicId ?? assert.fail('no assignment')
  })
  const fetch = (client: TestKafkaClient): Promise<string> =>
    eventually(async () => {
      const topics = [{ topicId, partitions: [{ partition: 0 }] }]
      const acquired = acquiredIn(await client.ask(ShareFetch, { ...member, maxRecords: 500, topics }))
      assert.match(acquired, /^\d/)
      return acquired
    })
  await withClient(site, site.ports.kafka, async (client) => {
    assert.equal(await fetch(client), '0-2x1')
    const acks = [{ firstOffset: 0, lastOffset: 2, types: [RELEASE, ACCEPT, RELEASE] }]
    const topics = [{ topicId, partitions: [{ partition: 0, acks }] }]
    const response = await client.ask(ShareAcknowledge, { ...member, sessionEpoch: LAST_EPOCH, topics })
    assert.equal(response.errorCode || response.topics[0]?.partitions[0]?.errorCode, 0)
  })

  return async (later) => assert.equal(await withClient(later, later.ports.kafka, fetch), '0-0x2 2-2x2')
}
