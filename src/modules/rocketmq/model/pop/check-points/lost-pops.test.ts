import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GroupTopicState } from '../../../../../broker/topics/offsets/consumer-offsets.ts'
import { LostPops } from './lost-pops.ts'
import { PopQueue } from './pop-queue.ts'

type Logged = readonly number[] | { readonly settled: readonly number[] } | 'damaged'

/**
 * Returns the lost messages of a queue whose messages 0 to 9 were popped, if the revive log has
 * these check points and acknowledgements.
 */
function missing(log: readonly Logged[], { from = 0, minOffset = 0 } = {}): number[] {
  const queue = new PopQueue(new GroupTopicState('group', 'topic'), 0)
  const lost = new LostPops()
  lost.watch(queue, { from, end: 10 }, minOffset)
  for (const each of log) {
    if (each === 'damaged') lost.addGap()
    else if ('settled' in each) lost.settled(queue, each.settled)
    else lost.popped(queue, each[0] ?? 0, each)
  }
  const isNone = lost.isNothingLost
  const found = [...lost.all()]
    .flatMap(([, ranges]) => ranges)
    .flatMap(({ end, from }) => Array.from({ length: end - from }, (_, index) => from + index))
  if (found.length > 0) assert(!isNone)
  return found
}

describe('LostPops', () => {
  it('finds messages between, before and after the remaining check points if one is damaged', () => {
    assert.deepEqual(missing([[0, 1, 2], 'damaged', [5, 6, 7, 8, 9]]), [3, 4])
    assert.deepEqual(missing(['damaged', [3, 4, 5, 6, 7, 8, 9]]), [0, 1, 2])
    assert.deepEqual(missing([[0, 1, 2, 3, 4, 5, 6], 'damaged']), [7, 8, 9])
    assert.deepEqual(missing([[0, 1, 2, 3, 4, 5, 6]]), [7, 8, 9], 'the end of the log is lost')
  })

  it('finds none if a filter has rejected the messages and no check point is damaged', () => {
    assert.deepEqual(missing([[0, 2], [6, 9], { settled: [0, 2, 6] }]), [])
    assert.deepEqual(missing(['damaged', [0, 2], [6, 9]]), [], 'the damaged one is of another queue')
  })

  it('leaves out messages that were acknowledged or got a new invisible time', () => {
    const rest = [6, 7, 8, 9]
    assert.deepEqual(missing([[0, 1], 'damaged', { settled: [3] }, rest]), [2, 4, 5])
    assert.deepEqual(missing([[0, 1], 'damaged', rest, { settled: [3, 5] }]), [2, 4])
    assert.deepEqual(missing([[0, 1], 'damaged', [4], [3], rest]), [2, 5])
  })

  it('keeps a long gap as one range', () => {
    const queue = new PopQueue(new GroupTopicState('group', 'topic'), 0)
    const lost = new LostPops()
    lost.watch(queue, { from: 0, end: 2 ** 40 }, 0)
    lost.settled(queue, [0])
    assert.deepEqual([...lost.all()], [[queue, [{ from: 1, end: 2 ** 40 }]]])
  })

  it('searches only the range in which messages may be held', () => {
    assert.deepEqual(missing(['damaged', [6, 7, 8, 9]], { from: 4 }), [4, 5])
    assert.deepEqual(missing(['damaged', [6, 7, 8, 9]], { minOffset: 5 }), [5])
  })
})
