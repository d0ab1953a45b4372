import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { HeldLimit, HeldMessages } from './held-messages.ts'
import { Transaction } from './transaction.ts'

describe('Transaction', () => {
  it('counts and limits its acknowledgements', () => {
    let bytes = 0
    const transaction = new Transaction(
      {
        countMemory: (more) => {
          bytes += more
        },
      },
      false,
    )
    const held = new HeldMessages(new HeldLimit(() => undefined))
    const ignore = () => undefined
    const delivery = { isRedelivered: false, returnCount: 0, ack: ignore, reject: ignore, release: ignore }
    assert.throws(() => {
      for (let tag = 0; tag <= 1_000_000; tag++) {
        held.add(tag, delivery)
        held.settle(tag, 'consumed', transaction)
      }
    }, /more than 1000000 acknowledgements/)
    assert.ok(bytes > 100_000_000 && transaction.failure)
    transaction.end(false)
    assert.deepEqual([bytes, held.count], [0, 1])
  })
})
