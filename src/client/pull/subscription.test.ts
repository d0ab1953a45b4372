import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { TestLog } from '../test-kit/test-cluster.ts'
import { subscriptionTo } from './subscription.ts'

const clock = new VirtualClock(0)

describe('subscriptionTo', () => {
  it('warns of tags that look like a pattern, a list or SQL', () => {
    const warnings = (filter: string): number => {
      const log = new TestLog()
      subscriptionTo('orders', filter, { clock, log })
      return log.lines.length
    }
    for (const filter of ['Tag*', 'A,B', '* || A', 'A | B', 'price > 5', 'a IS NULL'])
      assert.equal(warnings(filter), 1, filter)
    for (const filter of ['*', '', 'A || B', 'new order', 'shop.paid-v2'])
      assert.equal(warnings(filter), 0, filter)
  })

  it('refuses a filter that is neither text nor SQL', () => {
    const { handler }: { handler?: string } = Object({ handler: () => undefined })
    assert.throws(() => subscriptionTo('orders', handler, { clock, log: new TestLog() }), {
      code: 'invalidParameter',
      message: 'filter must be a string of tags or sql`...`, got a function',
    })
  })
})
