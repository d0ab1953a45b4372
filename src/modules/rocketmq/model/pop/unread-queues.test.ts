import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { TestPops } from '../../test-kit/test-pops.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import type { PopRequest } from './pop-request.ts'

function setUp(t: TestContext, request: Partial<PopRequest> = {}) {
  const test = ModuleFixture.open({ store: { commitLogFileBytes: 64 * 1024 } })
  t.after(() => test.close())
  const topic = test.topic('orders', 200)
  const pops = new TestPops(test, request)
  const { popper } = test.broker.feature(rocketmqModel).pops
  const query = { request: pops.request, topic }
  return {
    test,
    pops,
    send: (queueId: number) => test.send({ topic: 'orders', queueId, body: `in ${queueId}` }),
    /** Number of queues that the next request would look at. */
    placeCount: () => popper.startQuery(query).remainingQueueCount,
    hasMessages: () => popper.hasMessages(query, popper.startQuery(query)),
  }
}

describe('pops from a topic with many queues', () => {
  for (const isOrdered of [false, true]) {
    it(`look only at queues with messages${isOrdered ? ', if ordered' : ''}`, async (t) => {
      const { pops, send, placeCount } = setUp(t, { isOrdered })
      assert.deepEqual([await pops.bodies(), placeCount()], [[], 0])
      await send(150)
      await send(7)
      assert.equal(placeCount(), 2)
      const held = (await pops.pop()) ?? []
      assert.deepEqual(held.map(({ body }) => body).sort(), ['in 150', 'in 7'])
      for (const message of held) await pops.ack(message)
      assert.deepEqual([await pops.bodies(), placeCount()], [[], 0])
    })
  }

  it('keep few unused queues in memory, and get all later messages of the others', async (t) => {
    const { test, pops, send } = setUp(t, { isFromEnd: true, isEndExact: true })
    const { queues } = test.topic('orders', 900)
    assert.deepEqual(await pops.bodies(), [])
    assert.ok(queues.queueCount < 100, `${queues.queueCount} queues`)
    assert.deepEqual(test.broker.offsets.find('billing', 'orders')?.offsets, Array(900).fill(0))
    await send(800)
    await send(800)
    assert.deepEqual(await pops.bodies(), ['in 800', 'in 800'])
  })

  it('return to a queue whose offset is set back, and find new queues', async (t) => {
    const { test, pops, send } = setUp(t)
    const drain = async (): Promise<string[]> => [...(await pops.bodies()), ...(await pops.bodies())]
    await send(150)
    assert.deepEqual(await drain(), ['in 150'])
    test.broker.offsets.of('billing', 'orders').commit(150, 0)
    assert.deepEqual(await drain(), ['in 150'])
    test.broker.offsets.reset('billing', 'orders', 150, 0)
    assert.deepEqual(await drain(), ['in 150'])
    test.broker.offsets.groupDeleted('billing', true)
    assert.deepEqual(await drain(), ['in 150'])
    test.topic('orders', 300)
    await send(250)
    assert.deepEqual(await drain(), ['in 250'])
  })

  it('give a group its first offsets also in queues that a notification has found empty', async (t) => {
    const { pops, send, placeCount, hasMessages } = setUp(t, { isFromEnd: true, isEndExact: true })
    assert.deepEqual([hasMessages(), placeCount()], [false, 0])
    assert.deepEqual(await pops.bodies(), [])
    await send(150)
    assert.equal(hasMessages(), true)
    assert.deepEqual(await pops.bodies(), ['in 150'])
  })

  it('keep a queue whose ordered messages are not acknowledged', async (t) => {
    const { test, pops, send } = setUp(t, { isOrdered: true })
    await send(150)
    assert.deepEqual([await pops.bodies(), await pops.bodies()], [['in 150'], []])
    await test.clock.advance(10_200)
    assert.deepEqual(await pops.bodies(), ['in 150'])
  })
})
