import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SyncReadPolicy } from './sync-read-policy.ts'

describe('QuickReads', () => {
  it('allows reads near the end of the log only', () => {
    const quick = new SyncReadPolicy({ monoMs: () => 0 }, { deviceReads: () => 0 }, () => 1000)
    assert.deepEqual([quick.allows(0), quick.allows(1000), quick.allows(1001)], [true, true, false])
  })

  it('allows none for a second after a slow read from the device', () => {
    const { quick, readFor, pass } = timedReads(() => undefined)
    assert.equal(readFor(0.1), 5)
    assert.ok(quick.allows(0))
    readFor(3)
    assert.equal(quick.allows(0), false)
    pass(999)
    assert.equal(quick.allows(0), false)
    pass(1)
    assert.ok(quick.allows(0))
  })

  it('continues after a slow read that did not come from the device', () => {
    let deviceReads = 0
    const { quick, readFor, pass } = timedReads(() => deviceReads)
    readFor(3)
    assert.ok(quick.allows(0))
    deviceReads += 8
    readFor(3)
    assert.equal(quick.allows(0), false)
    pass(1000)
    readFor(3)
    assert.ok(quick.allows(0))
  })
})

function timedReads(deviceReads: () => number | undefined): {
  readonly quick: SyncReadPolicy
  readonly readFor: (ms: number) => number
  readonly pass: (ms: number) => void
} {
  let nowMs = 0
  const pass = (ms: number): void => {
    nowMs += ms
  }
  const quick = new SyncReadPolicy({ monoMs: () => nowMs }, { deviceReads }, () => 1000)
  const readFor = (ms: number): number =>
    quick.run(() => {
      pass(ms)
      return 5
    })
  return { quick, readFor, pass }
}
