import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Outcome } from '../../store/test-kit/test-crash.ts'
import { cleanLog, deleteRecords, sortEarly, TestReclaim, withDeadEntries } from '../test-kit/test-reclaim.ts'

const EXPIRY_MS = 30_000
const CHANGES = /write|sync|truncate|rename|unlink|mkdir/

interface Step {
  /** Leaves a store in which the next cleaning does the step. */
  readonly prepare: (run: TestReclaim) => Promise<void>
  readonly kept: readonly string[]
}

const afterSorting = (topic: string) => async (run: TestReclaim) => {
  await sortEarly(run.test)
  deleteRecords(run.test, topic)
}

const STEPS: Readonly<Record<string, Step>> = {
  'an early sort': { prepare: async (run) => deleteRecords(run.test, 'large'), kept: ['orders', 'plain'] },
  'the sort of an expired file': {
    prepare: (run) => run.clock.advance(EXPIRY_MS),
    kept: ['orders', 'large'],
  },
  'the drop of a segment': { prepare: afterSorting('plain'), kept: ['orders', 'large'] },
  'the rewrite of a segment': { prepare: afterSorting('large'), kept: ['orders', 'plain'] },
  'the expiry of a sorted file': {
    prepare: (run) => sortEarly(run.test).then(() => run.clock.advance(EXPIRY_MS)),
    kept: ['orders', 'large'],
  },
}

async function prepared({ kept, prepare }: Step): Promise<{ run: TestReclaim; bodies: string[][] }> {
  const run = new TestReclaim({
    retention: { fileReservedHours: EXPIRY_MS / 3_600_000, deleteWhen: [] },
  })
  run.topic('plain')
  for (const topic of ['orders', 'large']) run.topic(topic, { 'retention.ms': '-1' })
  for (const topic of ['orders', 'plain']) await run.send(topic, 3)
  await run.send('large', 3, 3000)
  await run.clock.advance(1500)
  const bodies = await bodiesOf(run, kept)
  await prepare(run)
  await run.clock.settle()
  return { run, bodies }
}

async function bodiesOf({ test }: TestReclaim, topics: readonly string[]): Promise<string[][]> {
  const bodies: string[][] = []
  for (const topic of topics) bodies.push(await test.bodies(topic))
  return bodies
}

/** Cleans the log, and returns what a crash leaves before each change of the disk, and at the end. */
async function imagesOfCleaning(
  run: TestReclaim,
  paths = /segment|commitlog|format/,
): Promise<Map<string, () => TestReclaim>> {
  const images = new Map<string, () => TestReclaim>()
  const take = (place: string): void => {
    const other = images.size % 4 === 0 ? 'lost' : (`torn ${images.size}` as const)
    for (const outcome of ['kill', other] satisfies Outcome[])
      images.set(`${outcome} at ${place}`, run.imageAfter(outcome))
  }
  run.disk.fail(({ index, kind, path }) => {
    // checkpoints have their own sweep
    if (CHANGES.test(kind) && paths.test(path)) take(`${index}: ${kind} ${path}`)
    return false
  }, 'EIO')
  await cleanLog(run.test)
  take('the end')
  return images
}

describe('a crash at each change of the disk', () => {
  it('in the packing of queue and index files loses no entry, and leaves no file behind', async () => {
    const { bodies, run } = await withDeadEntries()
    const images = await imagesOfCleaning(run, /consumequeue|index/)
    assert.match([...images.keys()].join(), /rename \/store\/index.*rename \/store\/consumequeue/)
    for (const [place, start] of images) {
      const next = start()
      const added = await next.send('orders', 1)
      await next.clock.advance(11_000)
      await cleanLog(next.test)
      assert.deepEqual(await next.test.bodies('orders'), [...bodies, ...added], place)
      for (const key of ['398', '399', '400']) assert.equal(await next.hitsOf('orders', key), 1, place)
      const names = ['index', 'consumequeue/orders/0'].flatMap((dir) => next.disk.listSync(`/store/${dir}`))
      assert.doesNotMatch([...names, ...next.problems].join(), /\.tmp|index|queue|entries/, place)
    }
  })

  for (const [name, step] of Object.entries(STEPS)) {
    it(`in ${name} loses nothing, and leaves no file behind`, async () => {
      const { bodies, run } = await prepared(step)
      const images = await imagesOfCleaning(run)
      assert.match([...images.keys()].join(), /unlink \/store\/(commitlog|segments)/)
      for (const [place, start] of images) {
        const next = start()
        assert.deepEqual(await bodiesOf(next, step.kept), bodies, place)
        await cleanLog(next.test)
        assert.deepEqual(await bodiesOf(next, step.kept), bodies, place)
        assert.equal(
          next.disk.listSync('/store/commitlog/segments').length,
          next.store.segments.all.length,
          place,
        )
      }
    })
  }
})
