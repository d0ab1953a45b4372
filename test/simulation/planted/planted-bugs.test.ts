import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { plantedBugs } from './planted-bugs.ts'

// Planting them takes minutes. This shows at once that a change has removed the place of one.
test('the text that each planted bug replaces occurs once in the built program', () => {
  const outdated = plantedBugs.filter(({ file, find }) => {
    const program = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
    return program.split(find).length !== 2
  })
  assert.deepEqual(outdated, [])
})
