import assert from 'node:assert/strict'
import { it } from 'node:test'
import v8 from 'node:v8'
import { collectBetweenAccepts, collectWhenIdle } from './garbage.ts'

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
