import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { FileAges } from './file-ages.ts'
import type { SavedClockState } from './saved-clock-state.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
const YEAR_MS = 365 * DAY_MS
const NOW_MS = 60 * YEAR_MS

interface TestFile {
  readonly start: number
  readonly modifiedMs: number
}

/** Returns files whose last write was this many hours before `NOW_MS`, oldest first. */
function files(...hoursAgo: readonly number[]): TestFile[] {
  return hoursAgo.map((hours, start) => ({ start, modifiedMs: NOW_MS - hours * HOUR_MS }))
}

function look(
  ages: FileAges,
  written: readonly TestFile[],
  time: { nowMs: number; monoMs: number },
): number[] {
  return ages.agesOf(written, time, DAY_MS)
}

describe('FileAges', () => {
  it('are those of the files after a start', () => {
    const agesMs = look(new FileAges(), files(100, 73, 1), { nowMs: NOW_MS, monoMs: 0 })
    assert.deepEqual(agesMs, [100 * HOUR_MS, 73 * HOUR_MS, HOUR_MS])
  })

  for (const byMs of [-HOUR_MS, HOUR_MS, YEAR_MS, -YEAR_MS]) {
    it(`continue unchanged when the clock is set by ${byMs / HOUR_MS} h`, () => {
      const ages = new FileAges()
      look(ages, files(71, 1), { nowMs: NOW_MS, monoMs: 5000 })
      const nowMs = NOW_MS + byMs + HOUR_MS
      // the newest file receives further writes
      const written = [...files(71), { start: 1, modifiedMs: nowMs }]
      assert.deepEqual(look(ages, written, { nowMs, monoMs: 5000 + HOUR_MS }), [72 * HOUR_MS, 0])
      const later = { nowMs: nowMs + HOUR_MS, monoMs: 5000 + 2 * HOUR_MS }
      assert.deepEqual(look(ages, written, later), [73 * HOUR_MS, HOUR_MS])
    })
  }

  it('do not grow by a year when the clock is a year ahead at a start, or was when the newest file was written', () => {
    const time = { nowMs: NOW_MS + YEAR_MS, monoMs: 0 }
    assert.deepEqual(look(new FileAges(), files(50, 20), time), [30 * HOUR_MS, 0])
    const written = [...files(50, 20), { start: 2, modifiedMs: time.nowMs - HOUR_MS }]
    assert.deepEqual(look(new FileAges(), written, time), [31 * HOUR_MS, HOUR_MS, HOUR_MS])
    // the clock is right again
    assert.deepEqual(look(new FileAges(), written, { nowMs: NOW_MS, monoMs: 0 }), [30 * HOUR_MS, 0, 0])
  })

  it('do not include days before a start that may be due to a wrong clock', () => {
    const ages = new FileAges('boot')
    assert.deepEqual(look(ages, files(130, 121, 120), { nowMs: NOW_MS, monoMs: 0 }), [
      10 * HOUR_MS,
      HOUR_MS,
      0,
    ])
    assert.equal(ages.doubtedMs, 120 * HOUR_MS)
    // the next start does not count them either
    const again = new FileAges('next boot', ages.note)
    const time = { nowMs: NOW_MS + HOUR_MS, monoMs: 0 }
    assert.deepEqual(look(again, files(130, 121, 120), time), [11 * HOUR_MS, 2 * HOUR_MS, HOUR_MS])
    assert.equal(again.doubtedMs, 0)
  })

  it('include the days that the broker was stopped while the machine was running', () => {
    const before = new FileAges('boot')
    look(before, files(121, 120), { nowMs: NOW_MS - 120 * HOUR_MS, monoMs: 1000 })
    const ages = new FileAges('boot', before.note)
    const time = { nowMs: NOW_MS, monoMs: 1000 + 120 * HOUR_MS }
    assert.deepEqual(look(ages, files(121, 120), time), [121 * HOUR_MS, 120 * HOUR_MS])
    assert.equal(ages.doubtedMs, 0)
    // unknown in a container that counts from its own start
    const inContainer = new FileAges('boot', before.note)
    assert.deepEqual(look(inContainer, files(121, 120), { nowMs: NOW_MS, monoMs: 10 }), [HOUR_MS, 0])
  })

  it('never exceed the real ages if the clock is set at most once between two calls [sweep]', () => {
    const ms = fc.integer({ min: 1, max: 5 * DAY_MS })
    const step = fc.oneof(
      { weight: 4, arbitrary: fc.record({ do: fc.constantFrom('write' as const, 'roll' as const), ms }) },
      { weight: 3, arbitrary: fc.record({ do: fc.constantFrom('look' as const, 'wait' as const), ms }) },
      {
        weight: 2,
        arbitrary: fc.record({
          do: fc.constant('set' as const),
          ms: fc.integer({ min: -5 * DAY_MS, max: 5 * DAY_MS }),
        }),
      },
      {
        weight: 2,
        arbitrary: fc.record({ do: fc.constantFrom('start' as const, 'startAhead' as const), ms }),
      },
    )
    const property = fc.property(fc.array(step, { minLength: 3, maxLength: 30 }), (steps) => {
      const run = new AgesRun()
      for (const each of steps) run[each.do](each.ms)
      run.start(0)
    })
    fc.assert(property, { numRuns: 3000 })
  })
})

/** A log on a machine that is never switched off, with the times of its files and their real ages. */
class AgesRun {
  #monoMs = 1000
  #aheadMs = NOW_MS
  #ages = new FileAges('boot')
  #noted: SavedClockState | undefined
  #files: (TestFile & { writtenMs: number })[] = []

  constructor() {
    this.roll(0)
    this.look(0)
  }

  write(ms: number): void {
    this.#monoMs += Math.min(ms, 20_000)
    const { start = 0 } = this.#files.pop() ?? {}
    this.#files.push({ start, modifiedMs: this.#monoMs + this.#aheadMs, writtenMs: this.#monoMs })
  }

  roll(ms: number): void {
    this.#files.push({ start: this.#files.length, modifiedMs: 0, writtenMs: 0 })
    this.write(ms)
  }

  wait(ms: number): void {
    // a broker checks every few seconds
    this.look(0)
    this.#monoMs += ms
    this.look(0)
  }

  set(ms: number): void {
    this.look(0)
    this.#aheadMs += ms
  }

  look(_ms: number): void {
    const agesMs = look(this.#ages, this.#files, {
      monoMs: this.#monoMs,
      nowMs: this.#monoMs + this.#aheadMs,
    })
    for (const [index, { writtenMs }] of this.#files.entries()) {
      const ageMs = agesMs[index] as number
      // changes of the clock by less than a minute are ignored
      assert.ok(ageMs <= this.#monoMs - writtenMs + MINUTE_MS * this.#files.length, `file ${index}`)
    }
    this.#noted = this.#ages.note
  }

  startAhead(ms: number): void {
    this.look(0)
    this.#aheadMs += ms
    this.start(1000)
  }

  start(ms: number): void {
    this.#monoMs += ms
    this.#ages = new FileAges('boot', this.#noted)
    this.look(0)
  }
}

it('FileAges does not count the time by which other replicas show the clock to be ahead after a reboot', () => {
  const ages = new FileAges()
  const hours = (): number[] =>
    look(ages, files(12, 9), { nowMs: NOW_MS, monoMs: 0 }).map((ms) => ms / HOUR_MS)
  assert.deepEqual(hours(), [12, 9])
  ages.startedAhead(Number.POSITIVE_INFINITY)
  assert.deepEqual(hours(), [3, 0])
  ages.startedAhead(8 * HOUR_MS)
  assert.deepEqual(hours(), [4, 1])
  ages.startedAhead(-8 * HOUR_MS)
  assert.deepEqual(hours(), [12, 9])
})
