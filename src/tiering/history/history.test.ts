import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { whenLoaded } from '../../base/not-loaded.ts'
import { querySegments } from '../../store/segments/key-query.ts'
import { checkSegment } from '../format/segment-check.ts'
import { TestTier } from '../test-kit/test-tier.ts'

const hasText = ({ bucket }: TestTier, text: string) =>
  [...bucket.objects.values()].some((each) => each.includes(text))
const TOPICS = ['a', 'b', 'c', 'd', 'e']

async function withHistory(runsMax: number, rounds: number) {
  const tier = new TestTier({ tier: { runsMax }, store: { commitLogFileBytes: 8192 } })
  const sent: string[] = []
  for (let round = 0; round < rounds; round++) {
    for (const topic of TOPICS) {
      const bodies = await tier.send(topic, 2, 600)
      if (topic === 'a') sent.push(...bodies)
    }
    await tier.clock.advance(2000)
  }
  await tier.offload()
  return { tier, sent }
}

async function faultsOf(tier: TestTier) {
  const bucket = tier.bucket.open('broker-a')
  const listed = new Map((await bucket.list('')).map(({ bytes, key }) => [key, bytes]))
  const { history } = await tier.published()
  const checks = history.map((entry) => checkSegment({ bucket, listed, isFull: true }, entry.object, entry))
  return (await Promise.all(checks)).flatMap(({ faults }) => faults)
}

for (const [name, runsMax, rounds] of [
  ['segments', 100_000, 10],
  ['volumes', 0, 60],
] as const) {
  describe(`history in ${name}`, () => {
    it('is found by offset, position, time and key after a restart', async () => {
      const made = await withHistory(runsMax, rounds)
      await made.tier.checkSwept()
      const tier = await made.tier.restart()
      const { queues, search, segments } = tier.store
      assert.ok(segments.runsOf({ topic: 'a', queueId: 0 }).length <= 16)
      assert.equal(segments.bytes, 0)
      const messages = await tier.done(tier.test.messages('a'))
      assert.deepEqual(
        messages.map(({ body }) => body.toString()),
        made.sent,
      )
      const queue = queues.existing('a', 0)
      assert.ok(queue)
      for (const [
        offset,
        { body, commitLogOffset: physicalOffset, storeTimestamp: storeTimestampMs },
      ] of messages.entries()) {
        assert.ok((await whenLoaded(() => tier.store.recordAt(physicalOffset)))?.includes(body))
        assert.equal(await search.offsetByTime(queue, storeTimestampMs, 'LOWER'), offset - (offset % 2))
        const hits = await querySegments(segments, {
          topic: 'a',
          key: `a-${offset}`,
          beginMs: 0,
          endMs: 2 ** 50,
          countMax: 9,
        })
        assert.deepEqual(
          hits.map((hit) => hit.physicalOffset),
          [physicalOffset],
        )
      }
      assert.deepEqual([await faultsOf(tier), made.tier.problems], [[], []])
    })

    it('loses the bytes of a deleted topic, and keeps its successor apart [sweep]', async () => {
      let { sent, tier } = await withHistory(runsMax, rounds)
      tier.broker.deletions.deleteTopic('b')
      const again = await tier.send('b', 2, 50)
      await tier.offload()
      tier = await tier.restart()
      await tier.checkSwept()
      assert.deepEqual([await tier.bodies('a'), await tier.bodies('b')], [sent, again])
      for (let offset = 2; offset < sent.length; offset++)
        assert.ok(!hasText(tier, `b-${offset}  `), `b-${offset}`)
      assert.deepEqual([await faultsOf(tier), tier.problems], [[], []])
    })
  })
}

describe('a read from the bucket', () => {
  it('fails at damage and during an outage, and skips nothing', async () => {
    const { sent, tier } = await withHistory(100_000, 5)
    tier.setOutage(true)
    await assert.rejects(tier.bodies('a'), { kind: 'busy' })
    tier.setOutage(false)
    const [, content] =
      [...tier.bucket.objects].find(([key, each]) => key.includes('segment') && each.includes('a-3 ')) ?? []
    assert.ok(content)
    const at = content.indexOf('a-3 ')
    content.write('x', at)
    await assert.rejects(tier.bodies('a'), { kind: 'busy', message: /is damaged at byte/ })
    assert.equal(tier.status.faults.length, 1)
    assert.match((await faultsOf(tier)).join(), /has lost the messages of a\/0 from offset \d to/)
    content.write('a', at)
    assert.deepEqual([await tier.bodies('a'), tier.status.faults], [sent, []])
  })

  it('replaces a damaged local file', async () => {
    const tier = new TestTier({
      retention: { fileReservedHours: 2 },
      capacityBytes: 8 * 2 ** 20,
      store: { commitLogFileBytes: 2 ** 18 },
    })
    const sent = await tier.send('a', 80, 20_000)
    await tier.clock.advance(30_000)
    const [segment] = tier.store.segments.local
    assert.ok(segment?.object)
    tier.disk.openSync(tier.store.segments.remote.pathOf(segment), 'write').writeSync([Buffer.from('x')], 500)
    assert.deepEqual([await tier.bodies('a'), segment.isRemote], [sent, true])
  })

  it('joins the blocks of a backlog, and finds a key of a large segment in one request [sweep]', async () => {
    const tier = new TestTier({
      store: {
        commitLogFileBytes: 8 * 2 ** 20,
        consumeQueueFileBytes: 400_000,
        index: { slotCount: 500, entryCount: 50_000 },
      },
    })
    const sent = await tier.send('a', 12_000, 500)
    await tier.offload()
    const { get } = tier.status.requests
    const before = { ...get }
    assert.deepEqual(await tier.bodies('a'), sent)
    assert.ok(
      get.count - before.count < 20 && get.bytes - before.bytes < tier.status.historyBytes,
      JSON.stringify(get),
    )
    for (let offset = 0; offset < sent.length; offset += 97) {
      const { count } = get
      const hits = await querySegments(tier.store.segments, {
        topic: 'a',
        key: `a-${offset}`,
        beginMs: 0,
        endMs: 2 ** 50,
        countMax: 9,
      })
      assert.deepEqual([hits.length, get.count - count <= 2], [1, true])
    }
  })
})

describe('a broker that stops during an adoption', () => {
  it('does not change its disk afterwards [sweep]', async () => {
    const tier = new TestTier({ tier: { runsMax: 0 }, store: { commitLogFileBytes: 8192 } })
    const { clock, disk } = tier
    let countAtStop: Promise<number> | undefined
    disk.slowDown(
      ({ kind, path }) => kind === 'write' && path.endsWith('.copy'),
      () => {
        countAtStop ??= tier.test.close().then(() => disk.opCount)
        // longer than the stop waits for its last snapshot
        return new Promise((resolve) => void clock.after(4000, resolve))
      },
    )
    for (let round = 0; round < 60 && !countAtStop; round++) {
      await tier.send('a', 10, 600)
      await clock.advance(2000)
    }
    await clock.advance(10_000)
    assert.equal(disk.opCount, await countAtStop)
  })
})
