import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GROUP_LENGTH_MAX, TOPIC_LENGTH_MAX } from '../../protocol/model/names.ts'
import { BrokerFixture } from '../test-kit/broker-fixture.ts'
import { TestPops } from '../test-kit/test-pops.ts'

describe('a group and a topic with the longest names', () => {
  it('deliver a delayed message and its retries, also after a restart', async (t) => {
    const names = { group: 'G'.repeat(GROUP_LENGTH_MAX), topic: 'T'.repeat(TOPIC_LENGTH_MAX) }
    const store = { commitLogFileBytes: 64 * 1024 }
    let test = BrokerFixture.open({ store })
    t.after(() => test.close())
    test.topic(names.topic, 1)
    test.broker.groups.forUse(names.group)
    await test.send({ topic: names.topic, properties: { TIMER_DELAY_SEC: '1' } })
    for (let round = 0; round < 3; round++) {
      await test.clock.advance(11_000)
      const held = (await new TestPops(test, names).pop()) ?? []
      assert.deepEqual(
        held.map(({ message }) => [message.topic, message.reconsumeTimes]),
        [[names.topic, round]],
      )
      await test.close()
      test = BrokerFixture.open({ host: test.host, store })
    }
  })
})
