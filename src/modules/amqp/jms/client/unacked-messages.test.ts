import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../../base/steps.ts'
import { UnackedLimit, UnackedMessages } from './unacked-messages.ts'

describe('HeldLimit', () => {
  it('is shared by consumers, and reports when it has room again', () => {
    const ignore = () => undefined
    const delivery = {
      isRedelivered: false,
      returnCount: 0,
      ack: ignore,
      reject: ignore,
      requeue: ignore,
      release: ignore,
    }
    let calls = 0
    const limit = new UnackedLimit({ countUnacked: ignore }, () => calls++, 3)
    const [one, other] = [new UnackedMessages(limit), new UnackedMessages(limit)]
    for (const tag of [1, 2]) one.add(tag, delivery)
    other.add(3, delivery)
    assert.deepEqual([limit.room, calls], [0, 0])
    for (const tag of one.tagsIn(1, 2)) one.settle(tag, 'consumed')
    runToEnd(other.closing(undefined))
    assert.deepEqual([limit.room, calls], [3, 1])
  })
})
