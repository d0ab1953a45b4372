import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { capacityQueryOf } from './capacity-options.ts'

type Input = Parameters<typeof capacityQueryOf>[0]

function producersFor(changes: Partial<Input>): number {
  return capacityQueryOf({ rate: 1, seconds: 1, warmSeconds: 0, size: 4 * 1024 * 1024, ...changes } as Input)
    .producers
}

describe('the producers of a capacity trial', () => {
  it('send no more at a time than a Raft group accepts', () => {
    assert.equal(producersFor({ replicas: 2 }), 64)
    assert.equal(producersFor({ replicas: 3, size: 1024 }), 64)
    assert.equal(producersFor({ replicas: 3 }), 5)
    assert.equal(producersFor({ replicas: 3, producers: 2 }), 2)
    assert.throws(() => producersFor({ replicas: 3, producers: 6 }), /--producers must be at most 5/)
  })
})
