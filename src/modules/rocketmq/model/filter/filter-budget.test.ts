import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runToEnd } from '../../../../base/steps.ts'
import { tagSubscription } from '../../../../protocol/model/subscription-data.ts'
import { parseTagExpression } from '../../../../protocol/model/tag-expression.ts'
import { CompiledSql } from '../../../../protocol/sql/compiled-sql.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { TestPops } from '../../test-kit/test-pops.ts'
import { PLAIN_PULL } from '../pull/message-puller.ts'
import { messagesOf } from '../pull/pulls.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

/** Takes a quarter of the steps of a turn for each message. */
const HEAVY = `${"b CONTAINS 'x' OR ".repeat(104)}hit = 'yes'`
const LIGHT = "hit = 'yes'"
const HEAVY_PER_TURN = 4
const peer = { id: 1, address: '10.0.0.1:1', isClosed: false, onWaitStart() {}, onWaitEnd() {} }

function setUp(t: TestContext) {
  const test = ModuleFixture.open({ store: { commitLogFileBytes: 1024 * 1024 } })
  t.after(() => test.close())
  test.topic('orders', 1)
  const matches = t.mock.method(CompiledSql.prototype, 'matches')
  const heavyCount = (): number =>
    matches.mock.calls.filter((call) => (call.this as CompiledSql).expression === HEAVY).length
  /** Sends messages of which every tenth matches. */
  const put = (count: number): void => {
    for (let i = 1; i <= count; i++) {
      const properties = { b: 'q'.repeat(1000), hit: i % 10 === 0 ? 'yes' : 'no' }
      test.put({ topic: 'orders', body: `m${i}`, properties })
    }
  }
  /** Pulls as a client does: again and again, from the offset of the last response. */
  const consume = (group: string, subscription: string, got: string[] = [], queueOffset = 0): string[] => {
    const filter = { hasSubscription: true, subscription, expressionType: 'SQL92' }
    const place = { topic: 'orders', queueId: 0, queueOffset, countMax: 32, bytesMax: 1e6 }
    test.broker
      .feature(rocketmqModel)
      .pulls.pull({ ...PLAIN_PULL, ...filter, ...place, connectionId: Number(group), group }, 10_000, {
        peer: { ...peer, id: Number(group) },
        permit: undefined,
        pulled: (_, status, result) => {
          if (status === 'FOUND') got.push(...messagesOf(result).map(({ body }) => body.toString()))
          const { nextBeginOffset } = result
          assert.ok(nextBeginOffset > queueOffset, 'each response is progress')
          test.clock.endOfTurn(() => consume(group, subscription, got, nextBeginOffset))
        },
        failed: ({ kind }) => got.push(kind),
      })
    return got
  }
  /** Runs turns until `isDone`. Returns the most evaluations of the heavy filter in one of them. */
  const heaviestTurn = async (isDone: () => boolean): Promise<number> => {
    let [most, before, turns] = [0, 0, 0]
    const count = (): void => {
      most = Math.max(most, heavyCount() - before)
      before = heavyCount()
      if (!isDone() && turns++ < 1000) test.clock.endOfTurn(count)
    }
    test.clock.endOfTurn(count)
    await test.clock.settle()
    return most
  }
  return { test, put, consume, heaviestTurn, heavyCount }
}

describe('the budget of filters', () => {
  it('is shared by the pulls of all groups, which get each matching message', async (t) => {
    const { put, consume, heaviestTurn } = setUp(t)
    const groups = ['1', '2', '3', '4', '5'].map((group) => consume(group, HEAVY))
    put(30)
    const most = await heaviestTurn(() => groups.every((got) => got.length === 3))
    assert.equal(most, HEAVY_PER_TURN)
    for (const got of groups) assert.deepEqual(got, ['m10', 'm20', 'm30'])
  })

  it('serves a light filter at once while heavy ones wait, and rejects those at a stop', async (t) => {
    const { test, put, consume, heavyCount } = setUp(t)
    put(30)
    await test.clock.settle()
    const [, waiting] = ['1', '2'].map((group) => consume(group, HEAVY))
    assert.deepEqual([...consume('3', LIGHT)], ['m10', 'm20', 'm30'])
    assert.equal(heavyCount(), HEAVY_PER_TURN)
    t.mock.method(test.broker.feature(rocketmqModel).pulls, 'pull', () => undefined)
    test.broker.lifecycle.refuseWaiting()
    await test.clock.settle()
    assert.deepEqual(waiting, ['busy'])
  })

  it('compiles only some filters of a huge heartbeat, and the others at their first use', (t) => {
    const { consumerFilters } = setUp(t).test.broker.feature(rocketmqModel)
    const subscriptions = Array.from({ length: 20 }, (_, index) => ({
      ...tagSubscription(`t${index}`, parseTagExpression('*'), 1n),
      expressionType: 'SQL92',
      subString: index === 0 || index === 19 ? 'a >' : HEAVY,
    }))
    runToEnd(consumerFilters.registering('g', subscriptions))
    assert.throws(() => consumerFilters.require('g', 't0', 1), { kind: 'filterDataNotExist' })
    assert.equal(consumerFilters.require('g', 't18', 1).sql.expression, HEAVY)
    assert.throws(() => consumerFilters.require('g', 't19', 1), { kind: 'subscriptionParseFailed' })
    assert.equal(consumerFilters.validFilter('g', 't19'), undefined)
  })

  it('lets pops search on in later turns, also those that may not wait', async (t) => {
    const { test, put, heaviestTurn } = setUp(t)
    put(10)
    await test.clock.settle()
    const told: string[] = []
    for (const [group, waitMs] of [['a', 0] as const, ['b', 10_000] as const]) {
      const { request } = new TestPops(test, { group, expressionType: 'SQL92', expression: HEAVY })
      test.broker.feature(rocketmqModel).popRequests.pop(request, waitMs, {
        peer,
        permit: undefined,
        popped: ({ queues }) => told.push(`${group} ${queues[0]?.queueOffsets}`),
        missed: () => told.push('none'),
        failed: ({ kind }) => told.push(kind),
      })
    }
    assert.equal(await heaviestTurn(() => told.length === 2), HEAVY_PER_TURN)
    assert.deepEqual(told.sort(), ['a 9', 'b 9'])
  })
})
