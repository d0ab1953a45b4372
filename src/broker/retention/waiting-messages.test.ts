import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { cleanLog, sortEarly, TestReclaim } from '../test-kit/test-reclaim.ts'

const MINUTE_MS = 60_000

describe('A delayed message that outlasts fileReservedTime', () => {
  /** Level 16 waits for 30 minutes, and files expire after one. */
  async function withDelay(usesSegments: boolean): Promise<TestReclaim> {
    const run = new TestReclaim({ retention: { fileReservedHours: 1 / 60 } })
    run.topic('late')
    run.topic('plain')
    if (usesSegments) await sortEarly(run.test)
    await run.test.send({ topic: 'late', body: 'delayed', properties: { DELAY: '16' } })
    await run.send('plain', 100, 500)
    return run
  }

  async function expire({ clock, test }: TestReclaim): Promise<void> {
    for (let round = 0; round < 3; round++) {
      await clock.advance(MINUTE_MS + 1000)
      await cleanLog(test)
    }
  }

  it('keeps only its own record', async () => {
    const run = await withDelay(true)
    await expire(run)
    assert.equal(run.store.log.files.fileCount, 1)
    assert.ok(run.store.segments.bytes < run.store.log.files.fileBytes)
    const later = run.after('kill', 30 * MINUTE_MS)
    await later.clock.advance(2000)
    assert.deepEqual(await later.test.bodies('late'), ['delayed'])
  })

  it('leaves a store that RocketMQ can open as it is, until the disk fills', async (t) => {
    const run = await withDelay(false)
    await expire(run)
    assert.equal(run.store.log.minOffset, 0)
    t.mock.method(run.store, 'diskUsedRatio', () => 0.8)
    await expire(run)
    assert.equal(run.store.log.files.fileCount, 1)
  })
})
