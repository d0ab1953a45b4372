import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { brokerOf } from './joined-groups.ts'
import { deleteTopic, putTopic, send } from './requests.ts'
import { TestSite } from './test-site.ts'

describe('a topic that was deleted while one of its groups is cut off from the keeper', () => {
  async function afterDeletion() {
    const test = new TestSite()
    const { caller, site, world } = test
    const [keeper, other] = ['a', 'b'].map((name) => site.add(name, 'single').machines[0] ?? assert.fail())
    assert.ok(keeper && other)
    await test.until(() => site.isSettled, 'the groups have joined', 90_000)
    for (const command of [putTopic('orders', 'spread'), putTopic('local', 'broker')])
      assert.ok(await test.done(caller.succeeds(keeper, command)))
    world.network.partition(keeper.address, other.address)
    for (const topic of ['orders', 'local'])
      assert.ok(await test.done(caller.succeeds(keeper, deleteTopic(topic))))
    const create = async (topic: string) =>
      (await test.done(caller.ask(keeper, putTopic(topic, 'spread'))))?.remark
    return { create, other, test }
  }

  it('is created again only when that group has deleted it, so that no new message goes with the old ones', async () => {
    const { create, other, test } = await afterDeletion()
    const { caller, site, world } = test
    assert.match(
      (await create('orders')) ?? '',
      /cannot create topic orders yet, because b .* may still serve/,
    )
    assert.doesNotMatch((await create('local')) ?? '', /cannot create/)

    world.network.healAll()
    await test.until(() => site.isSettled, 'the group has the deletion')
    assert.doesNotMatch((await create('orders')) ?? '', /cannot create/)
    assert.ok(await test.done(caller.succeeds(other, send('orders', 'new'))))
    await test.clock.advance(5000)
    assert.equal(storedMessages(brokerOf(other) ?? assert.fail(), 'orders').length, 1)
  })

  it('is created again if that group is stopped', async () => {
    const { create, other, test } = await afterDeletion()
    other.retire()
    test.world.network.healAll()
    await test.clock.advance(1000)
    assert.doesNotMatch((await create('orders')) ?? '', /cannot create/)
    assert.ok(test.site.brokers[0]?.topics.get('orders'))
  })
})
