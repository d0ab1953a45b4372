import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FetchRound, SHARING_PARTITIONS_MIN } from './fetch-round.ts'
import { RangeSharing } from './range-sharing.ts'

const MIB = 1024 * 1024

const spaced = (from: number, distance: number, length = SHARING_PARTITIONS_MIN): number[] =>
  Array.from({ length }, (_, index) => from + index * distance)

describe('FetchRound', () => {
  it('shares the range of the first of many near records, whatever lies before or behind them', () => {
    const round = new FetchRound(1, [...spaced(900 * MIB, 600), 0, -1, ...spaced(100 * MIB, 600).reverse()])
    assert.deepEqual(round.range, { from: 100 * MIB, end: 104 * MIB })
  })

  it('shares no range for few, distant, unknown or large records', () => {
    const unknown = [-1, Number.POSITIVE_INFINITY].map((each) => spaced(each, 0))
    for (const offsets of [spaced(0, 600, SHARING_PARTITIONS_MIN - 1), spaced(0, MIB / 16), ...unknown])
      assert.equal(new FetchRound(1, offsets).range, undefined)
  })

  it('slows only those partitions down that the range will soon reach', () => {
    const others = [-1, 0, 13, 14, 77, 78, Number.POSITIVE_INFINITY].map((at) => at * MIB)
    const round = new FetchRound(100, [...others, ...spaced(10 * MIB, 600)])
    assert.deepEqual(
      others.map((_, index) => round.turnOf(index).bytesMax ?? round.turnOf(index).bytes),
      [0, 100, 4 * MIB, 50, 50, 100, 100],
    )
  })
})

it('RangeSharing pauses if entries are missing in two successive rounds, and then tries again', () => {
  const sharing = new RangeSharing()
  const [known, unknown] = [spaced(0, 600), spaced(-1, 0)]
  const round = (logOffsets: number[]): boolean => {
    const isAllowed = sharing.beginRound(logOffsets.length)
    if (isAllowed) sharing.record(logOffsets)
    return isAllowed
  }
  assert.ok([unknown, known, unknown, known, known, unknown, unknown].every(round))
  assert.equal(Array.from({ length: 100 }, () => round(known)).indexOf(true), 64)
  assert.ok([unknown, known, known].every(round))
})
