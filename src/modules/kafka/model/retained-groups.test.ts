import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { asOlderSettings } from '../../../broker/test-kit/older-settings.ts'
import { TestProducers } from '../../../broker/test-kit/test-producers.ts'
import { putMany, restart, TestRetention } from '../../../broker/test-kit/test-retention.ts'
import { ConsumeProgress } from '../../rocketmq/model/admin/consume-progress.ts'
import { kafkaState } from './kafka-state.ts'

const COMPACT = { 'cleanup.policy': 'compact' }
const FOREVER = { 'retention.ms': '-1' }

describe('records that outlive their log files', () => {
  it('are not reported as missed if a group has left only markers and aborted records', async () => {
    const kept = new TestRetention({ features: [kafkaState] })
    const queue = kept.topic('orders', {})
    const producers = new TestProducers(kept.test)
    for (const end of ['commit', 'abort'] as const) {
      await producers.sendOpen(1, end)
      await producers.end(1, end)
    }
    for (const [offset, group] of ['behind', 'done'].entries()) {
      kept.broker.groups.getOrCreate(group)
      kept.broker.feature(kafkaState).kafkaOffsets.commit(group, queue, { offset, metadata: '' })
    }
    for (let round = 0; round < 2; round++) {
      await kept.expire()
      await kept.clock.advance(600_000)
    }
    assert.deepEqual(kept.problems.join().match(/group \w+ has missed/g), ['group behind has missed'])
  })

  it('give the backlog of a Kafka group its age', async () => {
    const kept = new TestRetention({ features: [kafkaState] })
    const queue = kept.topic('T', FOREVER)
    const firstMs = kept.clock.nowMs()
    for (const value of ['read', 'unread']) {
      kept.put(queue, undefined, value)
      await kept.clock.advance(1000)
    }
    await kept.expire()
    kept.broker.feature(kafkaState).kafkaGroups.adopt('g')
    kept.broker.feature(kafkaState).kafkaOffsets.commit('g', queue, { offset: 1, metadata: '' })
    const [span] = await new ConsumeProgress(kept.broker).timeSpans('g', 'T')
    assert.deepEqual([span?.minTimeStamp, span?.delayTime], [firstMs, kept.clock.nowMs() - firstMs - 1000])
  })

  it('count as unread for a group of Kafka, and as missed for one of RocketMQ, until the settings are adopted [sweep]', async () => {
    const kept = new TestRetention({ features: [kafkaState] })
    const { groups, offsets } = kept.broker
    const { kafkaGroups, kafkaOffsets } = kept.broker.feature(kafkaState)
    putMany(kept, kept.topic('T', COMPACT), 9, 9)
    asOlderSettings(kept.broker)
    const empty = { protocolType: 'consumer', generation: 1, isAutoCreated: true, sessionMs: 0, members: '' }
    kafkaGroups.table.set('kafka', empty)
    for (const group of ['kafka', 'rocket']) {
      groups.getOrCreate(group)
      offsets.of(group, 'T').commit(0, 2)
    }
    groups.getOrCreate('kafka-assign')
    kafkaOffsets.commit('kafka-assign', { topic: 'T', queueId: 0 }, { offset: 2, metadata: '' })
    await kept.expire()
    assert.match(kept.problems.join(), /group rocket has missed 7/)
    assert.doesNotMatch(kept.problems.join(), /group kafka/)
    assert.equal(
      restart(kept, 'kill')
        .broker.feature(kafkaState)
        .kafkaOffsets.committed('kafka', { topic: 'T', queueId: 0 })?.offset,
      2,
    )
  })
})
