import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RELEASE_0_2 } from '../../../../base/release.ts'
import { GROUP_LENGTH_MAX, TOPIC_LENGTH_MAX } from '../../../../protocol/model/names.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { TestPops } from '../../test-kit/test-pops.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

describe('a group and a topic with the longest names', () => {
  it('deliver a delayed message and its retries, also after a restart', async (t) => {
    const names = { group: 'G'.repeat(GROUP_LENGTH_MAX), topic: 'T'.repeat(TOPIC_LENGTH_MAX) }
    const store = { commitLogFileBytes: 64 * 1024 }
    let test = ModuleFixture.open({ store })
    t.after(() => test.close())
    test.topic(names.topic, 1)
    test.broker.groups.getOrCreate(names.group)
    await test.send({ topic: names.topic, properties: { TIMER_DELAY_SEC: '1' } })
    for (let round = 0; round < 3; round++) {
      await test.clock.advance(11_000)
      const held = (await new TestPops(test, names).pop()) ?? []
      assert.deepEqual(
        held.map(({ message }) => [message.topic, message.reconsumeTimes]),
        [[names.topic, round]],
      )
      await test.close()
      test = ModuleFixture.open({ host: test.host, store })
    }
  })

  it('keep a retry below feature level 4, and deliver other messages meanwhile', async (t) => {
    const names = { group: 'G'.repeat(GROUP_LENGTH_MAX), topic: 'T'.repeat(127) }
    const test = ModuleFixture.open({ store: { commitLogFileBytes: 64 * 1024 } })
    t.after(() => test.close())
    const { features, queues } = test.broker.store
    features.admit(RELEASE_0_2)
    test.topic(names.topic, 1)
    test.broker.groups.getOrCreate(names.group)
    const pops = new TestPops(test, names)
    const popped = async () => (await pops.pop())?.map(({ message }) => message.reconsumeTimes)
    for (let round = 0; round < 3; round++) {
      await test.send({ topic: names.topic })
      assert.deepEqual(await popped(), [0])
      await test.clock.advance(11_000)
    }
    assert.match(queues.folders.unreadable.newest ?? '', /ternmq cluster upgrade$/)
    const physicalOffset = queues.existing(names.topic, 0)?.lastRecordAt ?? -1
    const back = { ...names, physicalOffset, delayLevel: 1, reconsumeTimesMax: 3, isUnitMode: false }
    await assert.rejects(test.broker.feature(rocketmqModel).retry.sendBack(back), /ternmq cluster upgrade$/)
    features.upgrade(4)
    await test.clock.advance(11_000)
    assert.deepEqual(await popped(), [1, 1, 1])
  })
})
