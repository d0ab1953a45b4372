import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { pairNames } from './broker-pairs.ts'
import { placeQueues, type QueueCounts } from './queue-layout.ts'

function counts(brokerName: string, writeQueueNums: number, readQueueNums = writeQueueNums): QueueCounts {
  return { brokerName, readQueueNums, writeQueueNums }
}

/** The queues of the sources, in the order of their ids at the target. */
function order(places: ReadonlyMap<string, number>): string {
  return [...places.keys()].sort((one, other) => Number(places.get(one)) - Number(places.get(other))).join()
}

describe('the places of imported queues', () => {
  it('have the writable queues first, in the order of producers', () => {
    assert.equal(order(placeQueues([counts('a', 1, 2), counts('b', 2)], new Map())), '0 a,0 b,1 b,1 a')
  })

  it('stay when the source gets more queues', () => {
    const before = placeQueues([counts('a', 1), counts('b', 1)], new Map())
    const after = placeQueues([counts('a', 2), counts('b', 2)], before)
    assert.equal(order(after), '0 a,0 b,1 a,1 b')
    assert.deepEqual([...after.values()].sort(), [0, 1, 2, 3])
  })

  it('are on brokers of the same name, or else in the order of the names', () => {
    const pairs = (sources: string, targets: string): string =>
      [...pairNames([...sources], [...targets]).values()].join('')
    assert.deepEqual(
      [pairs('bc', 'abc'), pairs('abc', 'x'), pairs('abcd', 'xy'), pairs('ab', 'xyz')],
      ['bc', 'xxx', 'xxyy', 'xy'],
    )
  })
})
