import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile } from '../../base/atomic-file.ts'
import { errnoOf } from '../../base/errors.ts'
import type { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { callSites } from '../../base/host/test-kit/test-call-sites.ts'
import { whenLoaded } from '../../base/not-loaded.ts'
import { deleteBelow } from '../files/delete-below.ts'
import { crashPoints, imageOf, outcomesOf } from '../test-kit/test-crash.ts'
import { emptyStoreDisk, randomRecords, TestSegments, textsOf } from '../test-kit/test-segments.ts'

const records = randomRecords(1, 30)
const kept = records.filter(({ queueId }) => queueId > 0)

/** Each commit saves its number as `expiredEnd`. The long note makes the manifest grow. */
const STEPS: ((test: TestSegments) => Promise<void>)[] = [
  (test) => test.add(records, { expiredEnd: 1 }, { fileBytes: 3500 }),
  (test) =>
    test.commit({
      expiredEnd: 2,
      starts: [{ topic: 'T', queueId: 0, offset: 2 ** 20 }],
      notes: { long: 'x'.repeat(5000) },
    }),
  (test) => test.add(kept, { expiredEnd: 3 }),
  (test) => test.commit({ expiredEnd: 4, dropSegments: test.segments.all }),
]
const STATES = [[], records, kept, kept, []].map(textsOf)

/** Asserts that a disk has the state after one of these numbers of steps. */
async function examine(image: FaultyDisk, allowed: number[], where: string): Promise<void> {
  const test = new TestSegments(image)
  const { all, damage, expiredEnd = 0 } = test.segments
  assert(allowed.includes(expiredEnd), where)
  await test.check()
  assert.deepEqual(
    [test.texts(), test.files().length, damage.needingRewrite],
    [STATES[expiredEnd], all.length, []],
    where,
  )
  assert.deepEqual(new TestSegments(imageOf(image, 'lost')).texts(), STATES[expiredEnd], where)
}

async function operations(): Promise<FaultyDisk['ops']> {
  const test = new TestSegments(emptyStoreDisk(true))
  const { opCount } = test.disk
  for (const step of STEPS) await step(test)
  return test.disk.ops.slice(opCount)
}

async function runUntilFailure(index: number): Promise<{ test: TestSegments; doneCount: number }> {
  const test = new TestSegments()
  test.disk.fail((op) => op.index === index, 'EIO')
  let doneCount = 0
  try {
    for (; doneCount < STEPS.length; doneCount++) await STEPS[doneCount]?.(test)
  } catch (error) {
    assert.equal(errnoOf(error), 'EIO')
  }
  return { test, doneCount }
}

/** Fails to create its folders at first. Then starts with an unnamed file, and without the copies of directories. */
async function runTroubled(test: TestSegments, onCommitted = (): void => undefined): Promise<void> {
  const { disk } = test
  const few = records.slice(0, 3)
  let syncCount = 0
  disk.fail(({ kind }) => kind === 'syncDir' && syncCount++ === 0, 'EIO')
  await assert.rejects(test.add(few))
  await test.add(records, { expiredEnd: 1 })
  onCommitted()
  const writer = test.segments.writer({ logEnd: 2 ** 39 })
  for (const record of few) writer.add(record)
  await test.settled(writer.finish())
  deleteBelow(disk, '/store/ternmq/segment-runs')
  new TestSegments(disk).segments.close()
}

async function troubledOperations(): Promise<FaultyDisk['ops']> {
  const test = new TestSegments(emptyStoreDisk(true))
  const { opCount } = test.disk
  await runTroubled(test)
  return test.disk.ops.slice(opCount)
}

/** Returns a job in which a segment gets its key in a bucket, leaves the disk, and returns. */
async function withBucket(isRecorded = false) {
  const test = new TestSegments(emptyStoreDisk(isRecorded))
  await test.add(records, {}, { fileBytes: 2 ** 20 })
  const { all, remote } = test.segments
  const segment = all[0] ?? assert.fail()
  const content = readFile(test.disk, remote.pathOf(segment))
  const bucket: NonNullable<TestSegments['bucket']> = {
    read: async (_, { at, bytes }) => content?.subarray(at, at + bytes),
    reportRead: (_, __, fault) => assert.equal(fault, undefined),
  }
  const move = async () => {
    await test.commit({ objects: new Map([[segment, 'key']]) })
    await remote.evict(segment)
    await remote.download(segment, bucket)
  }
  return { disk: test.disk, bucket, move }
}

async function bucketOperations(): Promise<FaultyDisk['ops']> {
  const { disk, move } = await withBucket(true)
  const { opCount } = disk
  await move()
  return disk.ops.slice(opCount)
}

describe('Segments under faults of the disk', () => {
  it('have a crash point at every call in their code that changes the disk', async () => {
    const cut = new Set(
      [...(await operations()), ...(await troubledOperations()), ...(await bucketOperations())].map(
        ({ site }) => site,
      ),
    )
    const sites = callSites('store/segments', (name) => !name.includes('.test.'))
    assert.deepEqual(
      sites.filter((site) => !cut.has(site)),
      [],
    )
  })

  it('lose nothing if the process dies while it repairs their folders', async () => {
    for (const point of crashPoints(await troubledOperations())) {
      const test = new TestSegments()
      test.disk.crashAt(point.index, point.share)
      const allowed = [0, 1]
      try {
        await runTroubled(test, () => void allowed.shift())
      } catch (error) {
        if (!test.disk.hasCrashed) throw error
      }
      for (const outcome of ['kill', 'lost'] as const)
        await examine(imageOf(test.disk, outcome), allowed, JSON.stringify({ point, outcome }))
    }
  })

  it('lose nothing if the process dies while a file leaves for the bucket, or returns', async () => {
    for (const point of crashPoints(await bucketOperations())) {
      const { bucket, disk, move } = await withBucket()
      disk.crashAt(point.index, point.share)
      await move().catch((error) => assert.ok(disk.hasCrashed, error))
      for (const outcome of outcomesOf('plain', point)) {
        const test = new TestSegments(imageOf(disk, outcome))
        test.bucket = bucket
        assert.deepEqual(await whenLoaded(() => test.texts()), STATES[1], JSON.stringify({ point, outcome }))
      }
    }
  })

  it('have all of a commit or nothing, wherever the process dies', async () => {
    for (const point of crashPoints(await operations())) {
      const test = new TestSegments()
      test.disk.crashAt(point.index, point.share)
      let doneCount = 0
      try {
        for (; doneCount < STEPS.length; doneCount++) await STEPS[doneCount]?.(test)
      } catch (error) {
        if (!test.disk.hasCrashed) throw error
      }
      for (const outcome of outcomesOf('plain', point))
        await examine(
          imageOf(test.disk, outcome),
          [doneCount, doneCount + 1],
          JSON.stringify({ point, outcome }),
        )
    }
  })

  it('lose nothing if any operation fails, and its job is repeated', async () => {
    for (const { index } of await operations()) {
      const [failed, repeated] = [await runUntilFailure(index), await runUntilFailure(index)]
      const { doneCount } = failed
      assert.deepEqual(failed.test.texts(), STATES[doneCount])
      for (const outcome of ['kill', 'lost'] as const)
        await examine(imageOf(failed.test.disk, outcome), [doneCount, doneCount + 1], `${index} ${outcome}`)
      await STEPS[doneCount]?.(repeated.test)
      await examine(
        imageOf(repeated.test.disk, 'lost'),
        [Math.min(doneCount + 1, STEPS.length)],
        `${index} repeated`,
      )
    }
  })
})
