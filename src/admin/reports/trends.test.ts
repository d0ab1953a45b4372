import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { TrendStep } from '../../protocol/body/trends.ts'
import { diskForecast, lagForecast } from './forecast.ts'
import { mergedTrend, type ReplicaTrend } from './merged-trend.ts'

const NOTHING = {
  ledMs: 10_000,
  inCount: 0,
  outCount: 0,
  lag: 0,
  bytes: undefined,
  diskUsedBytes: undefined,
  diskBytes: undefined,
}

function replica(address: string, steps: Record<number, Partial<TrendStep>>, stepSeconds = 10): ReplicaTrend {
  return {
    ...{ address, brokerName: address.slice(0, 1), stepSeconds, isLeftOut: false },
    steps: Object.entries(steps).map(([end, step]) => ({
      ...{ ...NOTHING, end: Number(end), sampled: Number(end), lagMax: step.lag ?? 0, ...step },
    })),
  }
}

describe('the merged trend', () => {
  const figuresOf = (...trends: ReplicaTrend[]) =>
    mergedTrend(trends).steps.map(({ inPerSecond, lag }) => [inPerSecond, lag])
  const former = replica('a1', { 10: { inCount: 50, lag: 5 }, 20: { ledMs: 0, lag: 99 } })
  const present = replica('a2', { 10: { ledMs: 0, lag: 4 }, 20: { inCount: 70, lag: 7 } })

  it('follows the leader of a group, and has the lag of a follower if that leader is down', () => {
    assert.deepEqual(figuresOf(former, present), [
      [5, 5],
      [7, 7],
    ])
    assert.deepEqual(figuresOf(present), [
      [undefined, 4],
      [7, 7],
    ])
  })

  it('adds groups with different steps, and waits for the newest sample of each', () => {
    assert.deepEqual(figuresOf(former, present, replica('b', { 30: { inCount: 10, lag: 1 } }, 30)), [[7, 8]])
    assert.deepEqual(figuresOf(former, present, replica('b', { 10: { lag: 1 } })), [[5, 6]])
  })

  it('has gaps where no broker ran', () => {
    assert.deepEqual(figuresOf(replica('a', { 10: {}, 30: {} })), [
      [0, 0],
      [undefined, undefined],
      [0, 0],
    ])
    assert.deepEqual(figuresOf(replica('a', {})), [])
  })
})

describe('the forecast', () => {
  const ofLags = (...lags: number[]) =>
    lagForecast(
      mergedTrend([replica('a', Object.fromEntries(lags.map((lag, index) => [10 + 10 * index, { lag }])))])
        .steps,
    )

  it('has the end of a backlog that shrinks now', () => {
    assert.deepEqual(ofLags(0, 100, 900, 800, 700, 600, 500, 400), { lagPerSecond: -10, lagGoneSeconds: 40 })
    assert.deepEqual(ofLags(10, 20, 30), { lagPerSecond: 1, lagGoneSeconds: undefined })
    assert.deepEqual(ofLags(20, 10), { lagPerSecond: undefined, lagGoneSeconds: undefined })
  })

  it('names the disk that is full first', () => {
    const disk = (address: string, growth: number) =>
      replica(
        address,
        Object.fromEntries(
          [1, 2, 3].map((n) => [10 * n, { diskBytes: 1000, diskUsedBytes: 400 + n * growth }]),
        ),
      )
    assert.deepEqual(diskForecast([disk('a', 10), disk('b', 100)]), { diskFullSeconds: 30, diskFullAt: 'b' })
    assert.equal(diskForecast([disk('a', 0), disk('b', -5)]), undefined)
  })
})
