import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import { emptyStoreDisk, randomRecords, TestSegments, textsOf } from '../test-kit/test-segments.ts'
import { testSettings } from '../test-kit/test-store.ts'
import { querySegments } from './key-query.ts'
import type { QueueRange } from './run.ts'
import { directoryCopyPath } from './segment-files.ts'
import { sortedSet } from './sliced-sort.ts'

const MANIFESTS = ['/store/ternmq/segment-manifest/a', '/store/ternmq/segment-manifest/b']
const QUEUE = { topic: 'T', queueId: 0 }

async function filled(count: number, seed = 1): Promise<{ test: TestSegments; records: RecordScan[] }> {
  const [test, records] = [new TestSegments(), randomRecords(seed, count)]
  await test.add(records)
  return { test, records }
}

function isIn({ end, from, queueId }: QueueRange, record: RecordScan): boolean {
  return record.queueId === queueId && record.queueOffset >= from && record.queueOffset < end
}

/** Looks for each record by offset, position, time and key. */
async function assertHas(test: TestSegments, all: RecordScan[], kept: RecordScan[]): Promise<void> {
  const { reads } = test.segments
  assert.deepEqual(test.texts(), textsOf(kept))
  for (const record of all) {
    const { buffer, count, physicalOffset, queueId, queueOffset, storeTimestampMs } = record
    const wanted = kept.includes(record) ? buffer : undefined
    assert.deepEqual(reads.recordAtSync(physicalOffset), wanted)
    assert.deepEqual(await reads.recordAt(physicalOffset + count - 1), wanted)
    assert.equal(reads.recordAtSync(physicalOffset + count), undefined)
    const end = queueOffset + count
    assert.deepEqual(reads.blockSync(record, end - 1, end).records, wanted ?? Buffer.alloc(0))
    const next = kept.find((each) => each.queueId === queueId && each.queueOffset >= queueOffset)
    assert.equal(await reads.firstStored(record, (ms) => ms >= storeTimestampMs), next?.queueOffset)
  }
  const endMs = all.at(-3)?.storeTimestampMs ?? 0
  const hits = await querySegments(test.segments, { topic: 'T', key: 'k3', beginMs: 0, endMs, countMax: 4 })
  const keyed = kept.filter((each) => all.indexOf(each) % 7 === 3 && each.storeTimestampMs <= endMs)
  assert.deepEqual(
    hits.map((hit) => hit.physicalOffset),
    keyed
      .map((each) => each.physicalOffset)
      .reverse()
      .slice(0, 4),
  )
}

describe('Segments', () => {
  it('find what random drops and replacements have left, also after a restart', async () => {
    for (let seed = 1; seed <= 4; seed++) {
      const { records, test } = await filled(120, seed)
      const random = new SeededRandom(seed)
      let kept = records
      for (let step = 0; step < 9; step++) {
        const queueId = random.u32() % 3
        const chosen = records
          .filter((each) => each.queueId === queueId)
          .slice(random.u32() % 20)
          .slice(0, 11)
        const [first, last] = [chosen[0] ?? assert.fail(), chosen.at(-1) ?? assert.fail()]
        const range = { topic: 'T', queueId, from: first.queueOffset, end: last.queueOffset + last.count }
        const added = step % 3 === 0 ? [] : chosen.filter((each, index) => index % 2 === 0 || each === last)
        await test.add(added, added.length > 0 ? {} : { drop: [range] })
        kept = records.filter((each) => (isIn(range, each) ? added : kept).includes(each))
      }
      await assertHas(test, records, kept)
      assert.equal(test.files().length, test.segments.all.length)
      await assertHas(new TestSegments(test.disk), records, kept)
    }
  })

  it('search tables of several pages, and verify each byte', async () => {
    const [test, records] = [new TestSegments(), randomRecords(5, 400)]
    await test.add(records, {}, { fileBytes: 2 ** 20, blockBytes: 300 })
    await assertHas(test, records, records)
    assert.equal(await test.check(), test.disk.statSync(test.files()[0] as string)?.sizeBytes)
  })

  it('notice a changed byte anywhere, and lose at most its block [sweep]', async () => {
    const { records, test } = await filled(14)
    const { bytes, recordBytes } = test.segments.all[0] ?? assert.fail()
    for (let at = 0; at < bytes; at += at < recordBytes ? 199 : 41) {
      const disk = test.disk.copy()
      disk.corrupt(test.files()[0] as string, at, 1 << (at % 8))
      const next = new TestSegments(disk)
      await next.check()
      const { lost, needingRewrite } = next.segments.damage
      assert.deepEqual([lost.length, needingRewrite.length], at < recordBytes ? [1, 0] : [0, 1], `byte ${at}`)
      const gone = records.filter((each) => lost.some((range) => isIn(range, each)))
      assert(gone.length === 1 || gone.reduce((sum, each) => sum + each.bytes, 0) <= 500)
      await assertHas(
        next,
        records,
        records.filter((each) => !gone.includes(each)),
      )
    }
  })

  it('let readers wait for a missing file until its ranges are replaced or given up', async () => {
    const { records, test } = await filled(20)
    test.disk.unlinkSync(test.files()[0] as string)
    const next = new TestSegments(test.disk, true)
    const { damage } = next.segments
    assert.equal(damage.waiting.length, 3)
    assert.throws(() => next.texts(), AwaitsRepair)
    await assert.rejects(
      next.settled(next.segments.reads.load(QUEUE, 0, { countMax: 1, bytesMax: 1 })),
      AwaitsRepair,
    )
    const repaired = records.filter(({ queueId }) => queueId > 0)
    await next.add(repaired)
    damage.markLost(damage.waiting[0] ?? assert.fail())
    assert.deepEqual(next.texts(), textsOf(repaired))
    assert.deepEqual([damage.isWaiting, damage.lost.length], [false, 1])
  })

  it('repair one copy of the manifest or of a directory, and delete nothing without a manifest', async () => {
    const { records, test } = await filled(20)
    const { disk } = test
    for (const spoil of [
      (path: string) => disk.corrupt(path, 30, 1),
      (path: string) => disk.unlinkSync(path),
    ]) {
      for (const path of [...MANIFESTS, directoryCopyPath('/store', test.segments.all[0]?.name ?? '')]) {
        spoil(path)
        assert.deepEqual(new TestSegments(disk).texts(), textsOf(records))
        assert(disk.statSync(path))
      }
    }
    for (const path of MANIFESTS) disk.corrupt(path, 30, 1)
    assert.throws(() => new TestSegments(disk), { kind: 'storeUnreadable' })
    for (const path of MANIFESTS) disk.unlinkSync(path)
    assert.throws(() => new TestSegments(disk), { kind: 'storeUnreadable' })
    assert.equal(test.files().length, 1)
  })

  it('go to the disk of the log with the most space, and are found on any', async (t) => {
    const [disk, records] = [emptyStoreDisk(), randomRecords(1, 20)]
    const on = (writable: string[], readOnly: string[]): TestSegments =>
      new TestSegments(disk, false, testSettings({ commitLogDirs: { writable, readOnly } }))
    const counts = (): number[] => ['/a', '/b'].map((dir) => disk.listSync(`${dir}/segments`).length)
    t.mock.method(disk, 'space', (path: string) => ({
      totalBytes: 9,
      freeBytes: path.startsWith('/b') ? 2 : 1,
    }))
    await on(['/a', '/b'], []).add(records)
    assert.deepEqual(counts(), [0, 1])
    const next = on(['/a'], ['/b'])
    assert.deepEqual(next.texts(), textsOf(records))
    await next.add(records)
    assert.deepEqual([counts(), next.texts()], [[1, 0], textsOf(records)])
  })

  it('grow with the number of mixed queues, so that these get few runs', async () => {
    const [test, few] = [new TestSegments(), randomRecords(1, 12).filter(({ queueId }) => queueId === 0)]
    const records = few.flatMap((record) =>
      Array.from({ length: 256 }, (_, queueId) => Object.assign(new RecordScan(), record, { queueId })),
    )
    const bytes = records.reduce((sum, record) => sum + record.bytes, 0)
    await test.add(records, {}, { bufferBytes: bytes, fileBytes: bytes / 4 })
    assert.deepEqual(
      test.segments.all.map(({ runs }) => runs.length),
      [256],
    )
  })

  it('start and free space on a disk without a free byte', async () => {
    const { records, test } = await filled(100)
    const { disk } = test
    const { freeBytes, totalBytes } = disk.space('/store')
    disk.capacityBytes = totalBytes - freeBytes
    const next = new TestSegments(disk)
    await assert.rejects(next.add(records), { code: 'ENOSPC' })
    await next.commit({ dropSegments: next.segments.all, expiredEnd: 9, notes: { a: 'b' } })
    const { expiredEnd, notes } = new TestSegments(disk).segments
    assert.deepEqual([next.files(), expiredEnd, notes], [[], 9, { a: 'b' }])
  })

  it('keep empty runs and notes, and drop what depends on a cut log', async () => {
    const { segments, disk } = new TestSegments()
    const writer = segments.writer({ logEnd: 500 })
    writer.beginRun(QUEUE, 3, 'note')
    writer.endRun(QUEUE, 9)
    assert.throws(() => writer.beginRun(QUEUE, 8), { kind: 'internal' })
    await segments.commit({ add: await writer.finish() })
    const next = new TestSegments(disk).segments
    next.commitSync({ cutAt: 500 })
    assert.deepEqual(
      next.runsOf(QUEUE).map(({ bytes, end, from, note }) => [from, end, bytes, note]),
      [[3, 9, 0, 'note']],
    )
    next.commitSync({ cutAt: 499 })
    assert(next.isEmpty)
  })

  it('continue a read in the new file if its file is replaced meanwhile', async () => {
    const { records, test } = await filled(20)
    const { buffer, physicalOffset } = records[0] ?? assert.fail()
    let replaced: Promise<void> | undefined
    test.disk.delay(
      ({ kind }) => kind === 'read',
      () => (replaced ??= test.add(records)),
    )
    assert.deepEqual(await test.segments.reads.recordAt(physicalOffset), buffer)
    assert(replaced)
  })
})

describe('sortedSet', () => {
  it('sorts a list of several steps', async () => {
    const [clock, random] = [new VirtualClock(0), new SeededRandom(1)]
    const values = Float64Array.from({ length: 70_000 }, () => random.u32() % 200_000)
    const wanted = Float64Array.from(new Set(values)).sort()
    assert.deepEqual(await clock.advanceUntilSettled(sortedSet(values, new WorkSlices(clock)), 1000), wanted)
  })
})
