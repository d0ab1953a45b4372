import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ROCKETMQ_RELEASE } from '../../../base/release.ts'
import { runToEnd } from '../../../base/steps.ts'
import { fastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import { BrokerFixture } from '../../test-kit/broker-fixture.ts'
import { idOf } from './topic-ids.ts'

const idAt = ({ broker }: BrokerFixture): string => idOf(broker.topics.require('orders'))

describe('the id of a topic', () => {
  it('survives updates and restarts, but no deletion, and uses no feature', async (t) => {
    const first = BrokerFixture.open()
    const id = idOf(first.topic('orders'))
    first.topic('orders', 8)
    await first.close()
    const test = BrokerFixture.open({ host: first.host })
    t.after(() => test.close())
    const { store, topics } = test.broker
    await topics.ids.buildIndex()
    assert.equal(topics.ids.find(id)?.name, 'orders')
    topics.deleteAll(['orders'])
    await test.clock.advance(1)
    const second = test.topic('orders')
    assert.equal(topics.ids.find(id), undefined)
    assert.equal(topics.ids.find(idOf(second)), second)
    assert.equal(store.features.refusalOf(ROCKETMQ_RELEASE), undefined)
  })

  it('reaches a replica with the table and with changes', async (t) => {
    const [master, slave] = [
      BrokerFixture.open(),
      BrokerFixture.open({ settings: { isSlave: true, brokerId: 1 } }),
    ]
    t.after(() => Promise.all([master.close(), slave.close()]))
    const [own, copy] = [master.broker.topics, slave.broker.topics]
    for (let round = 0; round < 2; round++) {
      own.deleteAll(['orders'])
      master.topic('orders')
      runToEnd(copy.prepare(fastJsonBytes(own.content())))()
      await copy.ids.buildIndex()
      copy.queuesDeleted('orders')
      assert.equal(copy.ids.find(idAt(master)), copy.require('orders'))
    }
    own.onChange = (line) => copy.replay(line)
    own.deleteAll(['orders'])
    master.topic('orders')
    assert.equal(idAt(slave), idAt(master))
  })

  it('follows from the name if the topic is older than feature level 4', (t) => {
    const test = BrokerFixture.open()
    t.after(() => test.close())
    test.broker.store.features.admit(ROCKETMQ_RELEASE)
    test.topic('orders')
    test.broker.store.features.upgrade(4)
    test.topic('orders', 8)
    assert.equal(idAt(test), 'HBaK2wDSCOQvkzFFKfH6nA')
  })
})
