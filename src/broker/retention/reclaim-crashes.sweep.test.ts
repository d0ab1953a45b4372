import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { crashPoints, type Outcome } from '../../store/test-kit/test-crash.ts'
import { cleanLog, deleteRecords, sortEarly, TestReclaim } from '../test-kit/test-reclaim.ts'

const EXPIRY_MS = 30_000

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
    record: true,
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

describe('a crash at each disk call', () => {
  for (const [name, step] of Object.entries(STEPS)) {
    it(`of ${name} loses nothing, and leaves no file behind`, async () => {
      const { bodies, run: whole } = await prepared(step)
      const from = whole.disk.opCount
      await cleanLog(whole.test)
      const { ops } = whole.disk
      assert.ok(
        ops
          .slice(from)
          .some(({ kind, path }) => kind === 'unlink' && /store\/(commitlog|segments)/.test(path)),
      )
      for (const { index, share } of crashPoints(ops).filter((point) => point.index >= from)) {
        const { run } = await prepared(step)
        run.disk.crashAt(index, share)
        await Promise.allSettled([cleanLog(run.test)])
        for (const outcome of [index % 2 === 0 ? 'kill' : 'lost', `torn ${index}`] satisfies Outcome[]) {
          const place = JSON.stringify({ outcome, share, op: ops[index] })
          const next = run.after(outcome)
          assert.deepEqual(await bodiesOf(next, step.kept), bodies, place)
          await cleanLog(next.test)
          assert.deepEqual(await bodiesOf(next, step.kept), bodies, place)
          assert.equal(next.disk.listSync('/store/segments').length, next.store.segments.all.length, place)
        }
      }
    })
  }
})
