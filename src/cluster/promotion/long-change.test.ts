import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { LongChange } from './long-change.ts'

describe('a change that takes longer than a request', () => {
  for (const isGood of [true, false])
    it(`is not begun again by the caller that asks for its ${isGood ? 'result' : 'error'}`, async () => {
      const clock = new VirtualClock(0)
      const change = new LongChange<number>(clock)
      let count = 0
      const begin = (): Promise<number> => {
        const number = ++count
        return new Promise((resolve, reject) => {
          clock.after(2000, () => (isGood ? resolve(number) : reject(new Error(`error ${number}`))))
        })
      }
      const first = change.result(begin)
      await clock.advance(1600)
      assert.equal(await first, undefined)
      await clock.advance(1000)
      if (isGood) assert.equal(await change.result(begin), 1)
      else await assert.rejects(change.result(begin), /error 1/)

      void change.result(begin)
      await clock.advance(60_000)
      assert.equal(count, 2)
      void change.result(begin)
      assert.equal(count, 3, 'an old result is not for the next caller')
    })
})
