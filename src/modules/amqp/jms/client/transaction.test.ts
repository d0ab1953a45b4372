import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ConnectionCharge, HeapBudget } from '../../../../base/heap-budget.ts'
import { Transaction } from './transaction.ts'
import { UnackedLimit, UnackedMessages } from './unacked-messages.ts'

describe('Transaction', () => {
  it('counts and limits its acknowledgements', () => {
    const charge = new ConnectionCharge(new HeapBudget(), 'transactions')
    let count = 0
    const window = {
      countUnacked: (more: number) => {
        count += more
      },
    }
    const transaction = new Transaction(charge, window, false)
    const held = new UnackedMessages(new UnackedLimit(window, () => undefined))
    const ignore = () => undefined
    const delivery = {
      isRedelivered: false,
      returnCount: 0,
      ack: ignore,
      reject: ignore,
      requeue: ignore,
      release: ignore,
    }
    assert.throws(() => {
      for (let tag = 0; tag <= 1_000_000; tag++) {
        held.add(tag, delivery)
        held.settle(tag, 'consumed', transaction)
      }
    }, /more than 1000000 acknowledgements/)
    assert.ok(count > 1_000_000 && transaction.failure)
    transaction.end(false)
    assert.deepEqual([charge.bytes, count, held.count], [0, 1, 1])
  })
})
