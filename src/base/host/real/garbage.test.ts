import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import v8 from 'node:v8'
import { collectBetweenAccepts, collectWhenIdle, GrowthDetector } from './garbage.ts'

it('memory that is used again and again causes one collection, after its last use', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const pressure = t.mock.method(Buffer, 'allocUnsafeSlow')
  const memory = {}
  for (let second = 0; second < 20; second++) {
    collectWhenIdle(memory)
    t.mock.timers.tick(1000)
  }
  assert.equal(pressure.mock.callCount(), 0)
  for (let second = 0; second < 20; second++) t.mock.timers.tick(1000)
  assert.equal(pressure.mock.callCount(), 1)
})

it('many accepts cause a collection only when the heap has grown by a fifth', (t) => {
  const pressure = t.mock.method(Buffer, 'allocUnsafeSlow')
  const sizes = [100, 115, 125, 90, 105, 110]
  t.mock.method(v8, 'getHeapSpaceStatistics', () => [
    { space_name: 'old_space', space_used_size: sizes.shift() },
  ])
  const counts = [...sizes].map(() => {
    for (let count = 0; count < 1024; count++) collectBetweenAccepts()
    return pressure.mock.callCount()
  })
  assert.deepEqual(counts, [0, 0, 1, 1, 1, 2])
})

describe('Growth', () => {
  const dueOf = (sizes: number[], wantedFrom = 0) => {
    const growth = new GrowthDetector(10)
    return sizes.filter((bytes, index) => growth.hasGrown(bytes, () => index >= wantedFrom))
  }

  it('is due once for memory that stays in use, and again after each collection that has freed some', () => {
    assert.deepEqual(dueOf([50, 59, 60, 60, 60, 69]), [60])
    assert.deepEqual(dueOf([50, 61, 51, 62, 50, 59]), [61, 62])
  })

  it('adds up while no collection is wanted', () => {
    assert.deepEqual(dueOf([50, 70, 71, 72], 2), [71])
  })
})
