import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BarrierConnection } from './commit-barrier.ts'

/** `seen` has what reaches the socket, and `commits` the callbacks that wait for the group. */
function heldOf(): {
  held: BarrierConnection
  seen: string[]
  commits: (() => void)[]
  write: (text: string, isStrict?: boolean) => void
} {
  const seen: string[] = []
  const commits: (() => void)[] = []
  const end = { host: 'a', port: 1 }
  const held = new BarrierConnection({
    ...{ remote: end, local: end, bufferedBytes: 0, start() {}, pause() {}, resume() {}, destroy() {} },
    write: (bytes) => seen.push(bytes.toString()) > 0,
    end: () => seen.push('(end)'),
  })
  held.start({ data() {}, closed() {}, drained: () => seen.push('(drained)') })
  held.barrier = (callback) => commits.push(callback)
  const write = (text: string, isStrict = false): void => {
    const bytes = Buffer.from(text)
    held.isStrict = isStrict
    if (held.write(bytes)) bytes.fill('?')
  }
  return { held, seen, commits, write }
}

describe('BarrierConnection', () => {
  it('holds a strict write, and all after it, until the commit', () => {
    const { commits, held, seen, write } = heldOf()
    write('before')
    write('strict', true)
    write('after')
    assert.deepEqual(
      [seen, held.hasDelayedWrites, held.bufferedBytes, commits.length],
      [['before'], true, 11, 1],
    )
    commits[0]?.()
    assert.deepEqual(
      [seen, held.hasDelayedWrites, held.bufferedBytes],
      [['before', 'strict', 'after', '(drained)'], false, 0],
    )
  })

  it('releases each strict write with its own commit, in their order', () => {
    const { commits, seen, write } = heldOf()
    for (const text of ['a', 'b', 'c']) write(text, true)
    commits[1]?.()
    assert.deepEqual(seen, [])
    commits[0]?.()
    assert.deepEqual(seen, ['a', 'b'])
  })

  it('is strict for one write, or for all, and only at a leader', () => {
    const { commits, held, write } = heldOf()
    write('a', true)
    held.write(Buffer.from('b'))
    assert.equal(commits.length, 1)
    held.everyWriteWaits = true
    for (const text of ['c', 'd']) write(text)
    assert.equal(commits.length, 3)
    const follower = heldOf()
    follower.held.barrier = undefined
    follower.write('a', true)
    assert.deepEqual(follower.seen, ['a'])
  })

  it('ends after the writes that it holds', () => {
    const { commits, held, seen, write } = heldOf()
    for (const text of ['a', 'b']) write(text, true)
    held.end()
    for (const commit of commits) commit()
    assert.deepEqual(seen, ['a', 'b', '(end)'])
  })
})
