import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestReceiver } from '../../test-kit/test-queues.ts'
import { Consumers } from './consumers.ts'

function lineOf(priorities: readonly number[]) {
  const consumers = new Consumers(undefined)
  const all = priorities.map((priority) => Object.assign(new TestReceiver(), { priority, credit: 1 }))
  for (const each of all) consumers.add(each)
  const turns = (length: number): number[] =>
    Array.from({ length }, () => {
      const next = consumers.next(true)
      if (next) consumers.rotate(next)
      return all.indexOf(next as TestReceiver)
    })
  return { consumers, turns, at: (index: number) => all[index] ?? assert.fail() }
}

describe('Consumers', () => {
  it('rotate within the highest priority that has credit', () => {
    const { at, consumers, turns } = lineOf([0, 1, 0, 1, 0])
    assert.deepEqual([turns(3), consumers.credit], [[1, 3, 1], 5])
    at(1).credit = 0
    at(3).credit = 0
    consumers.remove(at(2))
    assert.deepEqual(turns(3), [0, 4, 0])
    at(1).credit = 1
    assert.equal(consumers.isWaiting(at(1)), false)
    consumers.resume(at(1))
    assert.deepEqual(turns(2), [1, 1])
  })

  it('that rest come first within their priority when they wake, and not before', () => {
    const { at, consumers, turns } = lineOf([0, 0, 0, 0])
    for (const index of [2, 1, 3]) consumers.suspend(at(index))
    consumers.resume(at(2))
    consumers.remove(at(3))
    assert.deepEqual([turns(2), consumers.isWaiting(at(2))], [[0, 0], false])
    consumers.wake()
    assert.deepEqual(turns(4), [2, 1, 0, 2])
  })
})
