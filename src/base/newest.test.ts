import assert from 'node:assert/strict'
import { it } from 'node:test'
import { keepNewest, setNewest } from './newest.ts'

it('a full map loses the entry that was not set for the longest time', () => {
  const map = new Map<string, number>()
  for (const [value, key] of ['a', 'b', 'a', 'c'].entries()) setNewest(map, key, value, 2)
  assert.deepEqual([...map].flat(), ['a', 2, 'c', 3])
})

it('a set keeps its last entries', () => {
  const set = new Set([1, 2, 3, 4])
  keepNewest(set, 4)
  assert.equal(set.size, 4)
  keepNewest(set, 2)
  assert.deepEqual([...set], [3, 4])
})
