import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { decodeGroupList, decodeTopicList } from '../../../../protocol/body/topic-list.ts'
import { decodeTopicStats } from '../../../../protocol/body/topic-stats.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { encodeDataVersion } from '../../../../protocol/model/data-version.ts'
import {
  decodeTopicConfig,
  decodeTopicConfigTable,
  encodeTopicConfigList,
  type TopicConfig,
  topicConfig,
} from '../../../../protocol/model/topic-config.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { TopicAdmin } from '../../model/admin/topic-admin.ts'
import { anySenders, ask, bodyOf } from '../test-kit/test-request.ts'
import { topicHandlers } from './topics.ts'

const CREATE = {
  topic: 'orders',
  defaultTopic: 'TBW102',
  readQueueNums: '4',
  writeQueueNums: '4',
  perm: '6',
  topicFilterType: 'SINGLE_TAG',
  topicSysFlag: '0',
  order: 'false',
  attributes: '',
  force: 'false',
}

function setUp(t: TestContext): { test: ModuleFixture; family: HandlersByCode } {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  return { test, family: topicHandlers(test.broker, anySenders(test.broker)) }
}

function create(family: HandlersByCode, fields: Readonly<Record<string, string>> = {}): Promise<unknown> {
  return ask(family, RequestCode.UPDATE_AND_CREATE_TOPIC, { fields: { ...CREATE, ...fields } })
}

async function configOf(family: HandlersByCode, topic: string): Promise<TopicConfig> {
  return decodeTopicConfig(bodyOf(await ask(family, RequestCode.GET_TOPIC_CONFIG, { fields: { topic } })))
}

describe('topicHandlers', () => {
  it('creates and changes a topic', async (t) => {
    const { family } = setUp(t)
    await create(family, { attributes: '+message.type=FIFO', order: 'true' })
    const made = topicConfig('orders', { readQueueNums: 4, writeQueueNums: 4, order: true })
    assert.deepEqual(await configOf(family, 'orders'), {
      ...made,
      attributes: new Map([['message.type', 'FIFO']]),
    })
    await create(family, { writeQueueNums: '2', perm: '4', attributes: '-message.type' })
    assert.deepEqual(await configOf(family, 'orders'), { ...made, order: false, writeQueueNums: 2, perm: 4 })
  })

  it('accepts no write queues, and the attributes of RocketMQ 5.5', async (t) => {
    const { family } = setUp(t)
    await create(family, { writeQueueNums: '0', attributes: '+message.type=MIXED,+reserve.time=24' })
    const { attributes, writeQueueNums } = await configOf(family, 'orders')
    assert.deepEqual([writeQueueNums, ...attributes.values()], [0, 'MIXED', '24'])
    await assert.rejects(
      create(family, { attributes: '+reserve.time=-2' }),
      /must be an integer of -1 or more/,
    )
    const strict = ModuleFixture.open({ settings: { enableMixedMessageType: false } })
    t.after(() => strict.close())
    await assert.rejects(
      create(topicHandlers(strict.broker, anySenders(strict.broker)), { attributes: '+message.type=MIXED' }),
      /enableMixedMessageType/,
    )
  })

  it('reports an invalid configuration and creates no topic', async (t) => {
    const { family, test } = setUp(t)
    const faults: [Record<string, string>, string, RegExp][] = [
      [{ topic: 'a b' }, 'invalidParameter', /^invalid topic name/],
      [{ topic: 'x'.repeat(250) }, 'invalidParameter', /the maximum is 249/],
      [{ topic: 'TBW102' }, 'invalidParameter', /conflicts with a system topic/],
      [{ topic: 'TestCluster' }, 'invalidParameter', /conflicts with a system topic/],
      [{ topic: 'rmq_sys_own' }, 'invalidParameter', /conflicts with a system topic/],
      [{ readQueueNums: '0' }, 'invalidParameter', /readQueueNums must be from 1 to 65536, got 0/],
      [{ writeQueueNums: '65537' }, 'invalidParameter', /writeQueueNums must be from 0 to 65536/],
      [{ readQueueNums: 'four' }, 'invalidParameter', /readQueueNums must be an integer/],
      [{ perm: '8' }, 'invalidParameter', /perm must be from 0 to 7, got 8/],
      [{ topicFilterType: 'ODD' }, 'invalidParameter', /SINGLE_TAG or MULTI_TAG/],
      [{ attributes: '+cleanup.policy=COMPACTION' }, 'invalidParameter', /COMPACTION is not supported/],
    ]
    for (const [fields, kind, message] of faults)
      await assert.rejects(create(family, fields), { kind, message })
    assert.equal(test.broker.topics.get('orders'), undefined)
  })

  it('does not change a topic and its version if the configuration is the same', async (t) => {
    const { family, test } = setUp(t)
    await create(family, { attributes: '+message.type=FIFO' })
    const { dataVersion } = test.broker.topics
    await create(family, { attributes: '+message.type=FIFO' })
    await ask(family, RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, { body: encodeTopicConfigList([]) })
    assert.equal(test.broker.topics.dataVersion, dataVersion)
  })

  it('creates several topics, or none if one is invalid', async (t) => {
    const { family, test } = setUp(t)
    const list = (...names: string[]): Buffer => encodeTopicConfigList(names.map((name) => topicConfig(name)))
    const code = RequestCode.UPDATE_AND_CREATE_TOPIC_LIST
    await assert.rejects(ask(family, code, { body: list('one', 'TBW102') }), { kind: 'invalidParameter' })
    assert.equal(test.broker.topics.get('one'), undefined)
    await ask(family, code, { body: list('one', 'two') })
    assert.equal((await configOf(family, 'two')).readQueueNums, 16)
  })

  it('deletes a topic with its queues, offsets and pop retry topics', async (t) => {
    const { family, test } = setUp(t)
    for (const name of ['orders', '%RETRY%billing_orders', '%RETRY%other_orders']) test.topic(name, 1)
    await test.send({ topic: 'orders' })
    test.broker.offsets.of('billing', 'orders').commit(0, 1)
    await ask(family, RequestCode.DELETE_TOPIC_IN_BROKER, { fields: { topic: 'orders' } })
    await assert.rejects(configOf(family, 'orders'), { kind: 'topicNotExist' })
    assert.equal(test.broker.topics.get('%RETRY%billing_orders'), undefined)
    assert.ok(test.broker.topics.get('%RETRY%other_orders'))
    assert.equal(test.broker.offsets.find('billing', 'orders'), undefined)
    assert.equal(test.broker.queries.max({ topic: 'orders', queueId: 0 }), 0)
  })

  it('rejects deleting system topics and empty names, and accepts missing topics', async (t) => {
    const { family } = setUp(t)
    const drop = (topic: string): Promise<unknown> =>
      ask(family, RequestCode.DELETE_TOPIC_IN_BROKER, { fields: { topic } })
    await assert.rejects(drop('SCHEDULE_TOPIC_XXXX'), { kind: 'invalidParameter' })
    await assert.rejects(drop(' '), { kind: 'invalidParameter' })
    await drop('nothing')
  })

  it('returns all topics at once to old tools and in pages to new ones', async (t) => {
    const { family, test } = setUp(t)
    for (const name of ['one', 'two', 'three']) test.topic(name)
    const all = await ask(family, RequestCode.GET_ALL_TOPIC_CONFIG)
    const table = decodeTopicConfigTable(bodyOf(all))
    assert.deepEqual(
      [...table.topicConfigTable.keys()].sort(),
      test.broker.topics
        .all()
        .map(({ name }) => name)
        .sort(),
    )
    assert.deepEqual(table.dataVersion, test.broker.topics.dataVersion)
    assert.deepEqual(all.extFields, {})
    const seen: string[] = []
    const dataVersion = encodeDataVersion(test.broker.topics.dataVersion).toString()
    while (seen.length < table.topicConfigTable.size) {
      const fields = { topicSeq: String(seen.length), maxTopicNum: '4', dataVersion }
      const part = await ask(family, RequestCode.GET_ALL_TOPIC_CONFIG, { fields })
      assert.equal(part.extFields?.totalTopicNum, String(table.topicConfigTable.size))
      seen.push(...decodeTopicConfigTable(bodyOf(part)).topicConfigTable.keys())
    }
    assert.deepEqual(seen, [...table.topicConfigTable.keys()].sort())
  })

  it('returns the offset ranges of the queues of a topic', async (t) => {
    const { family, test } = setUp(t)
    test.topic('orders', 2)
    await test.send({ topic: 'orders', queueId: 1 })
    await test.clock.advance(5000)
    await test.send({ topic: 'orders', queueId: 1 })
    const lastUpdateTimestamp = test.clock.nowMs()
    await test.clock.advance(5000)
    const reply = ask(family, RequestCode.GET_TOPIC_STATS_INFO, { fields: { topic: 'orders' } })
    const { offsetTable, topicPutTps } = decodeTopicStats(bodyOf(await reply))
    assert.deepEqual(
      [...offsetTable].map(([{ queueId, brokerName }, offset]) => ({ queueId, brokerName, ...offset })),
      [
        { queueId: 0, brokerName: 'broker-a', minOffset: 0, maxOffset: 0, lastUpdateTimestamp: 0 },
        { queueId: 1, brokerName: 'broker-a', minOffset: 0, maxOffset: 2, lastUpdateTimestamp },
      ],
    )
    assert.equal(topicPutTps, 0.2)
    const unknown = ask(family, RequestCode.GET_TOPIC_STATS_INFO, { fields: { topic: 'nothing' } })
    await assert.rejects(unknown, { kind: 'topicNotExist' })
  })

  it('yields to other work while it reads a topic with many queues', async (t) => {
    const { family, test } = setUp(t)
    test.topic('wide', 1000)
    let reply: unknown
    const asked = ask(family, RequestCode.GET_TOPIC_STATS_INFO, { fields: { topic: 'wide' } }).then(
      (given) => {
        reply = given
      },
    )
    await Promise.resolve()
    assert.equal(reply, undefined)
    await test.clock.settle()
    await asked
    assert.ok(reply)
  })

  it('returns the system topics, and the groups that consume a topic', async (t) => {
    const { family, test } = setUp(t)
    test.topic('orders')
    test.consume('online', ['orders'])
    test.broker.offsets.of('offline', 'orders').commit(0, 0)
    const system = decodeTopicList(bodyOf(await ask(family, RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER)))
    for (const name of ['TBW102', 'TestCluster', 'broker-a', 'TestCluster_REPLY_TOPIC'])
      assert.ok(system.topics.includes(name), name)
    assert.ok(!system.topics.includes('orders'))
    const groups = await ask(family, RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, { fields: { topic: 'orders' } })
    assert.deepEqual(decodeGroupList(bodyOf(groups)), ['online', 'offline'])
  })

  it('deletes no queues once the broker has stopped', async () => {
    const test = ModuleFixture.open()
    test.topic('gone')
    await test.send({ topic: 'gone' })
    test.broker.topics.replay('-gone')
    await test.close()
    await assert.rejects(new TopicAdmin(test.broker).deleteUnusedQueues(), /shutting down/)
    assert.ok(test.broker.store.queues.folders.hasFolder('gone'))
  })

  it('deletes queues of topics that no longer exist', async (t) => {
    const { family, test } = setUp(t)
    const { store, topics } = test.broker
    for (const topic of ['orders', 'ghost']) {
      test.topic(topic)
      await test.send({ topic })
    }
    await test.send({ topic: 'SCHEDULE_TOPIC_XXXX' })
    await test.clock.advance(10_000)
    for (const topic of ['ghost', 'SCHEDULE_TOPIC_XXXX']) topics.replay(`-${topic}`)
    assert.deepEqual(store.queues.folders.topicsOnDisk(), ['SCHEDULE_TOPIC_XXXX', 'ghost', 'orders'])
    await ask(family, RequestCode.CLEAN_UNUSED_TOPIC)
    assert.deepEqual(store.queues.folders.topicsOnDisk(), ['SCHEDULE_TOPIC_XXXX', 'orders'])
  })
})
