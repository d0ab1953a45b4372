import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WorkSlices } from '../../base/work-slices.ts'
import { putRecord, queueOf } from '../../broker/test-kit/test-retention.ts'
import { TimeScan } from '../../broker/topics/view/time-scan.ts'
import { BY_RECORD_TIME } from '../../protocol/model/reserve-time.ts'
import { dataSegmentsOf } from '../../store/segments/volume.ts'
import { TestTier } from '../test-kit/test-tier.ts'

const DAY_MS = 86_400_000
const COUNT = 300

/** Topic `a` has one record of each of the last 300 days. */
async function withMirroredHistory(runsMax: number) {
  const tier = new TestTier({ tier: { runsMax }, store: { commitLogFileBytes: 8192 } })
  const firstMs = tier.clock.nowMs() - COUNT * DAY_MS
  tier.topic('a')
  for (let offset = 0; offset < COUNT; offset++) {
    const record = { key: undefined, value: 'x'.repeat(1200), timeMs: firstMs + offset * DAY_MS }
    putRecord(tier.broker, queueOf(tier.broker, 'a'), record)
    await tier.clock.settle()
    if (offset % 5 === 0) await tier.clock.advance(2000)
  }
  await tier.offload()
  await tier.checkSwept()
  return { tier: await tier.restart(), firstMs }
}

/** @returns the first offset from a time on, and the requests to the bucket */
async function search(tier: TestTier, timeMs: number) {
  const { store, views } = tier.broker
  const view = views.at({ topic: 'a', queueId: 0 }, 'topic', 'uncommitted') ?? assert.fail()
  const scan = new TimeScan(store, views.ranges, view, {
    slices: new WorkSlices(tier.clock),
    isWanted: () => true,
  })
  const reads = tier.setReads({ delayMs: 1 })
  let offset = -1
  const find = async (): Promise<void> => {
    for await (const span of scan.spans(view.end, { mayHave: ({ latestMs }) => latestMs >= timeMs })) {
      await scan.records(span, true, ({ bornTimestampMs, queueOffset }) => {
        if (bornTimestampMs >= timeMs) offset = queueOffset
        return offset >= 0
      })
      if (offset >= 0) return
    }
  }
  await tier.done(find())
  return { offset, requests: reads.count }
}

/** Lets the segments in memory look like those of 0.12.0. */
function hideTimes({ store }: TestTier): void {
  for (const segment of store.segments.all) {
    for (const run of segment.named) Object.assign(run, { latestMs: Number.POSITIVE_INFINITY })
    for (const { layout } of [segment, ...dataSegmentsOf(segment)])
      Object.assign(layout, { timeCount: undefined })
  }
}

for (const [name, runsMax] of [
  ['segments', 100_000],
  ['volumes', 0],
] as const) {
  describe(`mirrored records in remote ${name}`, () => {
    it('are found by their time with a few requests, and expire by it', async () => {
      const { firstMs, tier } = await withMirroredHistory(runsMax)
      assert.equal(
        tier.store.segments.all.some(({ members }) => members),
        name === 'volumes',
      )
      for (const wanted of [251, 133, 7]) {
        const { offset, requests } = await search(tier, firstMs + wanted * DAY_MS)
        assert.equal(offset, wanted)
        assert.ok(requests > 0 && requests <= 6, `${requests} requests`)
      }
      assert.deepEqual(await search(tier, tier.clock.nowMs()), { offset: -1, requests: 0 })
      tier.topic('a', { 'retention.ms': String(100.5 * DAY_MS), [BY_RECORD_TIME]: 'true' })
      await tier.clock.advance(40_000)
      assert.equal(tier.broker.views.at({ topic: 'a', queueId: 0 })?.start, COUNT - 100)
    })

    it('need one pass if the bucket has no time tables, also across a restart', async () => {
      const made = await withMirroredHistory(runsMax)
      const timeMs = made.firstMs + 251 * DAY_MS
      hideTimes(made.tier)
      const first = await search(made.tier, timeMs)
      assert.equal(first.offset, 251)
      assert.ok(first.requests > 20)
      const tier = await made.tier.restart()
      hideTimes(tier)
      const later = await search(tier, timeMs + 9 * DAY_MS)
      assert.equal(later.offset, 260)
      assert.ok(later.requests <= 16, `${later.requests} requests`)
    })
  })
}
