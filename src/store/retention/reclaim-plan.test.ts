import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testSettings } from '../test-kit/test-store.ts'
import { pressureOf } from './reclaim-plan.ts'

const MIB = 1024 * 1024

describe('the pressure of a disk', () => {
  it('is full while too few free bytes refuse messages, although no ratio is reached', () => {
    const settings = { ...testSettings().retention, maxUsedRatio: 1, cleanForciblyRatio: 1, warningRatio: 1 }
    const pressures = [0.5, 4.5, 5.5, 6.5].map((free) =>
      pressureOf({ totalBytes: 1024 * MIB, freeBytes: free * MIB }, MIB, settings),
    )
    assert.deepEqual(pressures, ['full', 'full', 'filling', 'none'])
  })
})
