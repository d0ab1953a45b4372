import assert from 'node:assert/strict'
import { it } from 'node:test'
import { coresOfQuota } from './machine-facts.ts'

it('reads the cores of a container from its quota', () => {
  const texts = ['150000 100000\n', 'max 100000\n', '']
  assert.deepEqual(texts.map(coresOfQuota), [1.5, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY])
})
