import assert from 'node:assert/strict'
import { it } from 'node:test'
import { VirtualClock } from '../../../../../base/host/simulated/virtual-clock.ts'
import { largestChange } from '../../../../../broker/test-kit/test-queues.ts'
import type { Binding } from '../../../model/types/definitions.ts'
import { findBinding } from './bindings.ts'

it('searches one of very many bindings in slices', async () => {
  const clock = new VirtualClock(0)
  let count = 0
  function* bindings(): Iterable<Binding> {
    for (; count < 1000; count++) {
      clock.pass(0.1)
      yield {
        source: count % 2 ? 'x' : 'y',
        kind: 'queue',
        destination: 'q',
        key: `k/${count >> 1}`,
        arguments: {},
      }
    }
  }
  const largest = largestChange(clock, () => count)
  const found = await clock.advanceUntilSettled(
    findBinding(clock, bindings(), { source: 'x', key: 'k/400' }),
    1000,
  )
  assert.deepEqual([found?.source, found?.key], ['x', 'k/400'])
  assert.ok(largest() <= 64, `${largest()} in one turn`)
})
