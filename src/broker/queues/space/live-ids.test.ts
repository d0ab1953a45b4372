import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { LiveIds } from './live-ids.ts'

const BASE = 2 ** 40 - 2000
const SPAN = 4000

it('LiveIds equals a plain set, across pages and in both forms of a page', () => {
  const random = new SeededRandom('ids')
  for (const lengthMax of [1, 3, 40, 400]) {
    const ids = new LiveIds(BASE + SPAN - 100)
    const plain = new Array<boolean>(SPAN).fill(false).fill(true, SPAN - 100)
    for (let step = 0; step < 200; step++) {
      const from = random.u32() % SPAN
      const end = from + 1 + (random.u32() % lengthMax)
      ids.add(BASE + from, BASE + end)
      plain.fill(true, from, end)
      const [first, last] = [random.u32() % SPAN, random.u32() % SPAN]
      assert.equal(ids.countIn(BASE + first, BASE + last), plain.slice(first, last).filter(Boolean).length)
      assert.equal(ids.has(BASE + first), plain[first])
      assert.equal(ids.first, BASE + plain.indexOf(true))
    }
  }
})
