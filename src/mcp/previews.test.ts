import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RealRandom } from '../base/host/real/real-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { PREVIEW_MINUTES, Previews } from './previews.ts'

const change = { user: 'ann', tool: 'topic_delete', given: { topic: 'orders', cluster: 'shop' } }
const previewed = { atMs: 7, confirm: 'orders' }

function start(): { clock: VirtualClock; previews: Previews } {
  const clock = new VirtualClock(0)
  return { clock, previews: new Previews({ clock, random: new RealRandom() }) }
}

describe('the token of a preview', () => {
  it('is for one user, one tool and its arguments, in any order', () => {
    const { previews } = start()
    const token = previews.add(change, previewed)
    const others = [
      { user: 'bob' },
      { user: undefined },
      { tool: 'topic_create' },
      { given: { topic: 'orders' } },
    ]
    for (const other of others)
      assert.throws(() => previews.redeem(token, { ...change, ...other }), /is for other/)
    assert.equal(
      previews.redeem(token, { ...change, given: { cluster: 'shop', topic: 'orders' } }).confirm,
      'orders',
    )
  })

  it('expires', async () => {
    const { clock, previews } = start()
    const [early, late] = [previews.add(change, previewed), previews.add(change, previewed)]
    await clock.advance(PREVIEW_MINUTES * 60_000)
    previews.redeem(early, change)
    await clock.advance(1)
    assert.throws(() => previews.redeem(late, change), /older than/)
  })

  it('is forgotten after 1,000 newer ones', () => {
    const { previews } = start()
    const [first = '', second = ''] = Array.from({ length: 1001 }, () => previews.add(change, previewed))
    assert.throws(() => previews.redeem(first, change), /is unknown/)
    previews.redeem(second, change)
  })
})
