import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from './host/simulated/virtual-clock.ts'
import { Turn } from './turn.ts'

describe('Turn.addWrite', () => {
  it('spreads thousands of writes over turns, and lets later ones pass them', async () => {
    const clock = new VirtualClock(0)
    const turn = new Turn(clock)
    const written: number[] = []
    for (let socket = 0; socket < 5000; socket++)
      turn.addWrite(() => {
        clock.pass(1 / 128)
        written.push(socket)
      })
    clock.endOfTurn(() => {
      assert.equal(written.length, 512 + 768)
      turn.addWrite(() => written.push(-1))
    })
    await clock.settle()
    assert.ok(written.indexOf(-1) <= 512 + 2 * 768)
    assert.deepEqual(
      written.filter((socket) => socket >= 0),
      [...Array(5000).keys()],
    )
  })
})
