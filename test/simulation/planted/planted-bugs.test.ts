import assert from 'node:assert/strict'
import { it } from 'node:test'
import { plantedBugs } from './planted-bugs.ts'
import { misfitOf } from './planted-run.ts'

it('can put each planted bug into the built program', () => {
  assert.deepEqual(plantedBugs.map(misfitOf).filter(Boolean), [])
})
