import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { DiskSpace } from '../../base/host.ts'
import type { RetentionSettings } from '../store-settings.ts'
import { testSettings } from '../test-kit/test-store.ts'
import { DiskGate, type FolderSpace, logSpaceOf, planRetention } from './retention-plan.ts'

const HOUR_MS = 3_600_000

const settings: RetentionSettings = {
  fileReservedHours: 72,
  deleteWhen: [4, 16],
  maxUsedRatio: 0.75,
  cleanForciblyRatio: 0.85,
  isCleanForciblyEnabled: true,
  warningRatio: 0.9,
}

/** Returns files last written this many hours ago, oldest first. The marked ones are still needed. */
function files(
  hoursAgo: readonly number[],
  needed: readonly number[] = [],
): { ageMs: number; mayBeDeleted: boolean }[] {
  return hoursAgo.map((hours, index) => ({
    ageMs: hours * HOUR_MS,
    mayBeDeleted: !needed.includes(index),
  }))
}

describe('planRetention', () => {
  const table: [
    string,
    ReturnType<typeof files>,
    { hour: number; usedRatio: number },
    number,
    string,
    Partial<RetentionSettings>?,
  ][] = [
    ['nothing has expired', files([71, 50, 1]), { hour: 4, usedRatio: 0.5 }, 0, 'expired'],
    ['expired files at the hour', files([100, 73, 71, 1]), { hour: 4, usedRatio: 0.5 }, 2, 'expired'],
    ['expired files at the second hour', files([100, 73, 71, 1]), { hour: 16, usedRatio: 0.5 }, 2, 'expired'],
    ['a file expires to the millisecond', files([72, 1]), { hour: 4, usedRatio: 0.5 }, 1, 'expired'],
    ['another hour', files([100, 73, 71, 1]), { hour: 5, usedRatio: 0.5 }, 0, 'expired'],
    ['another hour on a filling disk', files([100, 73, 71, 1]), { hour: 5, usedRatio: 0.76 }, 2, 'expired'],
    ['just at the ratio', files([100, 1]), { hour: 5, usedRatio: 0.75 }, 0, 'expired'],
    ['a filling disk where nothing has expired', files([71, 1]), { hour: 5, usedRatio: 0.8 }, 0, 'expired'],
    ['a nearly full disk', files([3, 2, 1]), { hour: 5, usedRatio: 0.86 }, 2, 'disk nearly full'],
    [
      'a nearly full disk, without forced deletion',
      files([3, 2, 1]),
      { hour: 5, usedRatio: 0.86 },
      0,
      'expired',
      { isCleanForciblyEnabled: false },
    ],
    ['the newest file is kept', files([100]), { hour: 4, usedRatio: 0.95 }, 0, 'disk nearly full'],
    ['no files', [], { hour: 4, usedRatio: 0.95 }, 0, 'disk nearly full'],
    ['all expired: the newest is kept', files([100, 90, 80]), { hour: 4, usedRatio: 0.1 }, 2, 'expired'],
    ['ten files per run', files(Array(30).fill(100)), { hour: 4, usedRatio: 0.1 }, 10, 'expired'],
    [
      'ten files per run with forced deletion too',
      files(Array(30).fill(1)),
      { hour: 4, usedRatio: 0.9 },
      10,
      'disk nearly full',
    ],
    [
      'a younger file before an older one',
      files([100, 1, 100, 1]),
      { hour: 4, usedRatio: 0.1 },
      1,
      'expired',
    ],
    [
      'files needed by recovery are kept',
      files([100, 90, 80, 1], [1, 2, 3]),
      { hour: 4, usedRatio: 0.1 },
      1,
      'expired',
    ],
    [
      'files needed by recovery are kept on a full disk too',
      files([3, 2, 1], [0, 1, 2]),
      { hour: 4, usedRatio: 0.99 },
      0,
      'disk nearly full',
    ],
  ]
  for (const [name, states, now, count, reason, overrides] of table) {
    it(`${name}: ${count} by ${reason}`, () => {
      assert.deepEqual(planRetention(states, now, { ...settings, ...overrides }), {
        count,
        reason,
      })
    })
  }
})

describe('DiskGate', () => {
  const space = (usedRatio: number): FolderSpace => ({
    dir: '/a',
    totalBytes: 10 ** 9,
    freeBytes: Math.round(10 ** 9 * (1 - usedRatio)),
  })

  it('closes above the warning ratio and opens again 0.01 below it', () => {
    const gate = new DiskGate(settings)
    for (const [usedRatio, isOpen] of [
      [0.5, true],
      [0.9, true],
      [0.905, false],
      [0.9, false],
      [0.891, false],
      [0.889, true],
      [0.9, true],
      [0.91, false],
    ] as const) {
      gate.updateFromSpace(space(usedRatio))
      assert.equal(gate.refusal === undefined, isOpen, `${usedRatio}`)
    }
    assert.match(
      gate.refusal ?? '',
      /^the disk of \/a is 91\.0 % full, more than 90\.0 % \(diskSpaceWarningLevelRatio\)$/,
    )
  })

  it('closes when the disk has rejected a write, and opens when there is space', () => {
    const gate = new DiskGate(settings)
    gate.refused('/b')
    assert.equal(gate.refusal, 'the disk of /b is full')
    gate.updateFromSpace({ dir: '/a', totalBytes: 10 ** 7, freeBytes: 1024 * 1024 - 1 })
    assert.notEqual(gate.refusal, undefined)
    gate.updateFromSpace({ dir: '/a', totalBytes: 10 ** 8, freeBytes: 50_000_000 }, 60_000_000)
    assert.equal(gate.refusal, 'the disk of /b is full')
    gate.updateFromSpace({ dir: '/a', totalBytes: 10 ** 8, freeBytes: 60_000_000 }, 60_000_000)
    assert.equal(gate.refusal, undefined)
  })

  it('accepts messages on a disk of unknown size', () => {
    const gate = new DiskGate(settings)
    gate.updateFromSpace({ dir: '/a', totalBytes: 0, freeBytes: 0 })
    assert.equal(gate.refusal, undefined)
  })
})

describe('logSpaceOf', () => {
  it('is that of the emptiest disk for new files', () => {
    const freeBytes: Readonly<Record<string, number>> = { '/a': 10, '/b': 40, '/old': 90 }
    class Disks extends MemoryDisk {
      override space(path: string): DiskSpace {
        return { totalBytes: 100, freeBytes: freeBytes[path] ?? 0 }
      }
    }
    const disk = new Disks({ clock: new VirtualClock(0) })
    const commitLogDirs = { writable: ['/a', '/b'], readOnly: ['/old'] }
    assert.equal(logSpaceOf(disk, testSettings({ commitLogDir: '/a', commitLogDirs })).freeBytes, 40)
    assert.equal(logSpaceOf(disk, testSettings({ commitLogDir: '/a' })).freeBytes, 10)
  })
})
