import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../../base/steps.ts'
import { prettyFastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { PreviousLockHolders } from './previous-lock-holders.ts'
import { LOCK_MS_MAX } from './queue-locks.ts'

const START_MS = 1_000_000
const queue = { topic: 'orders', queueId: 3 }

/** Returns a table, and the lines that it writes to the journal. */
function noted(): { holders: PreviousLockHolders; lines: string[] } {
  const [holders, lines]: [PreviousLockHolders, string[]] = [new PreviousLockHolders(), []]
  holders.onChange = (text) => lines.push(text)
  return { holders, lines }
}

/** Returns the table after a crash and a restart. */
function restarted({ content, lines }: { content?: Buffer; lines: readonly string[] }): PreviousLockHolders {
  const holders = new PreviousLockHolders()
  if (content) runToEnd(holders.prepare(content))()
  for (const line of lines) holders.replay(line)
  holders.start(START_MS)
  return holders
}

describe('PreviousLockHolders', () => {
  it('returns the holders at the time of a kill until their locks would have expired', () => {
    const { holders, lines } = noted()
    holders.taken('billing', queue, 'c 1@{"odd"}')
    holders.taken('billing', { ...queue, queueId: 4 }, 'c2')
    holders.released('billing', { ...queue, queueId: 4 })
    const after = restarted({ lines })
    assert.equal(after.find('billing', queue, START_MS + LOCK_MS_MAX), 'c 1@{"odd"}')
    assert.equal(after.find('billing', { ...queue, queueId: 4 }, START_MS), undefined)
    assert.equal(after.find('shipping', queue, START_MS), undefined)
    assert.deepEqual([after.has('billing'), after.has('shipping')], [true, false])
    assert.equal(after.find('billing', queue, START_MS + LOCK_MS_MAX + 1), undefined)
    after.expire(START_MS + LOCK_MS_MAX + 1)
    assert.equal(after.has('billing'), false)
    assert.deepEqual(JSON.parse(prettyFastJsonBytes(after.content()).toString()), { holders: [] })
  })

  it('returns no previous holder for a queue that is locked again', () => {
    const { holders, lines } = noted()
    holders.taken('billing', queue, 'c1')
    const after = restarted({ lines })
    after.taken('billing', queue, 'c2')
    assert.equal(after.find('billing', queue, START_MS), undefined)
    assert.equal(
      restarted({ content: prettyFastJsonBytes(after.content()), lines: [] }).find(
        'billing',
        queue,
        START_MS,
      ),
      'c2',
    )
  })

  it('keeps previous holders for a second restart that follows soon', () => {
    const { holders } = noted()
    holders.taken('billing', queue, 'c1')
    const once = restarted({ content: prettyFastJsonBytes(holders.content()), lines: [] })
    const twice = restarted({ content: prettyFastJsonBytes(once.content()), lines: [] })
    assert.equal(twice.find('billing', queue, START_MS), 'c1')
  })
})
