import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import type { AppendWaiter } from '../../../store/append/pending-appends.ts'
import { QueueTraffic } from '../../tables/counts/queue-traffic.ts'
import { PutLatency } from './put-latency.ts'

function setUp(): { clock: VirtualClock; latency: PutLatency; counts: { put: number }; tokens: number[] } {
  const clock = new VirtualClock(0)
  const counts = { put: 0 }
  return { clock, counts, latency: new PutLatency(clock, () => counts.put), tokens: [] }
}

function waiterOf(tokens: number[]): AppendWaiter {
  return { appended: (_outcome, token) => tokens.push(token) }
}

describe('PutLatency', () => {
  it('measures one message at a time and notifies its waiter', async () => {
    const { clock, tokens, latency } = setUp()
    const watched = latency.beginMeasurement(waiterOf(tokens), new QueueTraffic())
    assert.equal(latency.isFree, false)
    await clock.advance(30)
    watched.appended('stored', 7, 0, 0, 0)
    assert.deepEqual(tokens, [7])
    assert.equal(latency.isFree, true)
    assert.equal(latency.maxMs, 30)
  })

  it('weights a measurement by the messages that arrived since the last one', async () => {
    const { clock, counts, latency } = setUp()
    counts.put = 9
    latency.beginMeasurement(waiterOf([]), new QueueTraffic()).appended('stored', 0, 0, 0, 0)
    counts.put = 10
    const watched = latency.beginMeasurement(waiterOf([]), new QueueTraffic())
    await clock.advance(120)
    watched.appended('stored', 0, 0, 0, 0)
    assert.match(latency.distribution, /^\[<=0ms\]:0 /)
    latency.rollOverMinute()
    assert.match(latency.distribution, /^\[<=0ms\]:9 .*\[100~200ms\]:1 /)
    assert.equal(latency.percentile(0.9), 1)
    assert.equal(latency.percentile(1), 120)
    latency.rollOverMinute()
    assert.equal(latency.percentile(0.99), 0)
  })

  it('can begin a new measurement after a message was refused', () => {
    const { latency } = setUp()
    latency.beginMeasurement(waiterOf([]), new QueueTraffic())
    latency.cancel()
    assert.equal(latency.isFree, true)
  })

  it('uses RocketMQ’s names for the ranges', () => {
    const { latency } = setUp()
    const names =
      '[<=0ms]:0 [0~10ms]:0 [10~50ms]:0 [50~100ms]:0 [100~200ms]:0 [200~500ms]:0 [500ms~1s]:0 [1~2s]:0 [2~3s]:0 [3~4s]:0 [4~5s]:0 [5~10s]:0 [10s~]:0 '
    assert.equal(latency.distribution, names)
  })
})
