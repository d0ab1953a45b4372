import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { HeapBudget } from '../../../../base/heap-budget.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { TestPops, waiterOf } from '../../test-kit/test-pops.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

describe('PopRequests', () => {
  it('rejects a pop that still reads from the disk while the broker stops, instead of holding it', async (t) => {
    const host = testHost()
    const before = ModuleFixture.open({ host })
    before.topic('orders', 1)
    for (let i = 0; i < 50; i++) await before.send({ topic: 'orders', properties: { TAGS: 'other' } })
    await before.close()
    const test = ModuleFixture.open({ host })
    t.after(() => test.close())
    const told: string[] = []
    const { request } = new TestPops(test, { expression: 'wanted' })
    test.broker.feature(rocketmqModel).popRequests.pop(request, 10_000, waiterOf(1, told))
    test.broker.lifecycle.refuseWaiting()
    await test.clock.settle()
    assert.deepEqual(told, ['busy'])
  })

  it('gives a message to the next waiting pop if the consumer of the first has left', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders', 1)
    const { clients } = test.broker
    const { popRequests } = test.broker.feature(rocketmqModel)
    const [ofLeft, ofOther]: [string[], string[]] = [[], []]
    const waiter = waiterOf(1, ofLeft)
    test.consume('billing', ['orders'], 1)
    const { request } = new TestPops(test)
    popRequests.pop(request, 10_000, waiter)
    popRequests.pop(request, 10_000, waiterOf(2, ofOther))
    clients.unregisterConsumer('billing', 1)
    await test.send({ topic: 'orders' })
    await test.clock.settle()
    assert.deepEqual([ofLeft, ofOther], [['none'], ['1 messages']])
  })

  it('lets a pop wait while memory is scarce, until its group acknowledges', async (t) => {
    const test = ModuleFixture.open({ heapBudget: new HeapBudget(1_000_000) })
    t.after(() => test.close())
    test.topic('orders', 1)
    for (let i = 0; i < 70; i++) await test.send({ topic: 'orders' })
    const [pops, told]: [TestPops, string[]] = [new TestPops(test, { countMax: 32 }), []]
    const [held] = (await pops.pop()) ?? []
    await pops.pop()
    test.broker.memory.track({ other: () => 800_000 })
    test.broker.feature(rocketmqModel).popRequests.pop(pops.request, 10_000, waiterOf(1, told))
    await test.clock.advance(100)
    assert.ok(held && told.length === 0)
    await pops.ack(held)
    await test.clock.advance(500)
    assert.deepEqual(told, ['6 messages'])
  })

  it('gives a waiting pop no message after another protocol has taken its group', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders', 1)
    const told: string[] = []
    test.broker.feature(rocketmqModel).popRequests.pop(new TestPops(test).request, 10_000, waiterOf(1, told))
    const has = (group: string): boolean => group === 'billing'
    test.broker.claims.add({
      protocol: 'Other',
      scope: 'log',
      hasMembers: has,
      hasEntry: has,
      adopt: assert.fail,
    })
    await test.send({ topic: 'orders' })
    await test.clock.settle()
    assert.deepEqual(told, ['none'])
  })
})
