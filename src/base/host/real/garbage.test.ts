import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Growth } from './garbage.ts'

describe('Growth', () => {
  const dueOf = (sizes: number[], wantedFrom = 0) => {
    const growth = new Growth(10)
    return sizes.filter((bytes, index) => growth.isDue(bytes, () => index >= wantedFrom))
  }

  it('is due once for memory that stays in use, and again after each collection that has freed some', () => {
    assert.deepEqual(dueOf([50, 59, 60, 60, 60, 69]), [60])
    assert.deepEqual(dueOf([50, 61, 51, 62, 50, 59]), [61, 62])
  })

  it('adds up while no collection is wanted', () => {
    assert.deepEqual(dueOf([50, 70, 71, 72], 2), [71])
  })
})
