import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { idsOf, rangesOf } from './id-ranges.ts'
import { IdSet } from './id-set.ts'

describe('IdSet', () => {
  it('behaves like a sorted set, also beyond 32 bits', () => {
    for (let seed = 1; seed <= 30; seed++) {
      const random = new SeededRandom(seed)
      const below = (end: number) => random.u32() % end
      const [set, model] = [new IdSet(), new Set<number>()]
      const first = seed % 2 === 0 ? 0 : 2 ** 45
      let end = first + 1
      const some = (from: number) => {
        const [gapMax, count] = [
          [1, 2, 300][below(3)] as number,
          [1, 5, 900][below(seed <= 10 ? 3 : 2)] as number,
        ]
        const ids = [from]
        while (ids.length < count) ids.push((ids.at(-1) as number) + 1 + below(gapMax))
        end = Math.max(end, (ids.at(-1) as number) + 1)
        return ids
      }
      const add = (ids: number[]) => {
        set.add(rangesOf(ids))
        for (const id of ids) model.add(id)
      }
      const drop = (ids: number[]) => {
        for (const id of ids) model.delete(id)
        return rangesOf(ids)
      }
      const steps = [
        () => add(some(end)),
        (at: number) => add(some(at)),
        (at: number) => set.remove(drop(some(at))),
        () => set.remove(drop([...model].filter(() => below(9) === 0))),
        () => set.remove(drop([...idsOf(set.rangesFrom(0, 1))].slice(0, 3))),
        () => set.remove(drop([...idsOf(set.rangesFrom(0, 1 + below(3)))])),
        (at: number) => drop([...model].filter((id) => id >= at)) && set.cut(at),
      ]
      for (let step = 0; step < 60; step++) {
        steps[below(steps.length)]?.(first + below(end - first))
        const from = first + below(end - first)
        const rest = [...model].filter((id) => id >= from).sort((one, other) => one - other)
        const firstOnes = [...idsOf(set.rangesFrom(from, 3))]
        assert.deepEqual(set.rangesFrom(from, 0), [], `seed ${seed}`)
        assert.equal(set.count, model.size, `seed ${seed}`)
        assert.equal(set.rangesFrom(0, 1e9).join(), rangesOf([...model]).join(), `seed ${seed}`)
        assert.deepEqual(firstOnes, rest.slice(0, Math.max(firstOnes.length, 3)), `seed ${seed}`)
      }
    }
  })
})
