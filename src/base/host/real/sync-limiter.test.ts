import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { SyncLimiter } from './sync-limiter.ts'

describe('SyncGate', () => {
  for (const [threads, atOnce] of [
    [undefined, 2],
    ['8', 6],
    ['1', 1],
  ] as const)
    it(`runs ${atOnce} syncs at once with ${threads ?? 'four'} threads, also after failures`, async () => {
      const gate = new SyncLimiter(threads)
      const begun: number[] = []
      let [running, most] = [0, 0]
      const sync = async (index: number): Promise<void> => {
        begun.push(index)
        most = Math.max(most, ++running)
        await turn()
        running--
        if (index < 8) throw new Error('failed')
      }
      const indexes = [...Array(10).keys()]
      const results = await Promise.allSettled(indexes.map((index) => gate.run(() => sync(index))))
      assert.equal(results.filter(({ status }) => status === 'rejected').length, 8)
      assert.deepEqual({ begun, most }, { begun: indexes, most: atOnce })
    })
})
