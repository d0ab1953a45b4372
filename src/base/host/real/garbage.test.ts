import assert from 'node:assert/strict'
import { it } from 'node:test'
import { collectWhenIdle } from './garbage.ts'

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
