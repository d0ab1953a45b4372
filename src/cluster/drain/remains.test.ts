import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { idOf } from '../../broker/tables/metadata/topic-ids.ts'
import { bridgeCluster } from '../../modules/bridge/cluster/bridge-groups.ts'
import { TestPops } from '../../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { LITE_TOPIC_PROPERTY } from '../../protocol/model/lite-names.ts'
import { subscriptionGroupConfig } from '../../protocol/model/subscription-group-config.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import { LeftoverMessageSearch } from './remains.ts'

describe('Remains', () => {
  it('lists each kind of message that a group has not delivered', async (t) => {
    const test = ModuleFixture.open()
    const { broker, clock } = test
    t.after(() => clock.advanceUntilSettled(test.close(), 60_000))
    broker.feature(bridgeCluster).joined?.({ broker, groups: { call: () => assert.fail() } })
    assert.deepEqual(await clock.advanceUntilSettled(new LeftoverMessageSearch(broker, []).find(), 1000), [])
    for (const topic of ['orders', 'idle', 'fed', '%RETRY%billing', '%DLQ%billing']) {
      test.topic(topic, 1)
      await test.send({ topic })
    }
    await new TestPops(test).pop()
    await test.send({ topic: 'orders' })
    for (const properties of [{ DELAY: '5' }, { TIMER_DELAY_SEC: '60' }, { TRAN_MSG: 'true', PGROUP: 'p' }])
      await test.send({ topic: 'orders', properties })
    const attributes = new Map(Object.entries({ 'message.type': 'LITE', 'lite.bind.topic': 'chats' }))
    broker.topics.put(topicConfig('chats', { attributes }))
    broker.groups.put({ ...subscriptionGroupConfig('g'), attributes })
    await test.send({ topic: 'chats', properties: { [LITE_TOPIC_PROPERTY]: 'a' } })
    const configs = new Map([['cleanup.policy', '']])
    broker.definitions.writeTopics([{ config: topicConfig('ledger'), configs }])
    await test.send({ topic: 'ledger' })
    const feed = { name: 'fed', id: idOf(broker.topics.require('fed')), sinceMs: 0, offsets: [0] }
    const remains = await clock.advanceUntilSettled(new LeftoverMessageSearch(broker, [feed]).find(), 1000)
    assert.deepEqual(
      remains.map((sentence) => sentence.split('. ')[0]),
      [
        'static or disputed topics: orders, idle, fed, chats, ledger',
        'backlog: 1 in orders for billing',
        'popped messages without an ack: 1 in orders for billing',
        'messages that no consumer group reads: 1 in idle',
        'retries: 1 in %RETRY%billing',
        'dead letters: 1 in %DLQ%billing',
        'backlog of lite topics: 1 in chats',
        'messages that compaction or a long retention keeps after their consumption: 1 in ledger',
        'messages that bindings or sessions have not copied: 1 in fed',
        'half messages: 1',
        'retries and messages with a delay level: 1',
        'timers: 1',
      ],
    )
  })
})
