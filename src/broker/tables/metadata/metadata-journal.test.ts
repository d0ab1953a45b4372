import assert from 'node:assert/strict'
import { it } from 'node:test'
import { errnoError } from '../../../base/host/errno-error.ts'
import { Turn } from '../../../base/turn.ts'
import { testHost } from '../../../store/test-kit/test-store.ts'
import { JournalTwins } from './journal-twins.ts'
import { MetadataJournal } from './metadata-journal.ts'

function open() {
  const host = testHost()
  const failures: boolean[] = []
  const journal = new MetadataJournal({
    disk: host.disk,
    dir: '/store/journal',
    twins: new JournalTwins(host, '/store'),
    turn: new Turn(host.clock),
    isSyncFlush: false,
    onFailed: (_error, isInDoubt) => failures.push(isInDoubt),
  })
  journal.begin()
  return { failures, host, journal }
}

it('replaces a journal that was begun while a sync of its folder failed', async (t) => {
  const { failures, host, journal } = open()
  t.mock.method(host.disk, 'syncDir').mock.mockImplementationOnce(async (path) => {
    journal.begin()
    throw errnoError('EIO', 'fsync', path)
  })
  journal.add('a change', true)
  await host.clock.advance(1000)
  assert.deepEqual([failures, journal.number, journal.ensureSynced()], [[true], 3, true])
})

it("replaces a journal if a checkpoint's sync of its folder fails during its own sync", async (t) => {
  const { host, journal } = open()
  t.mock.method(host.disk, 'syncDir').mock.mockImplementationOnce(async (path) => {
    await new Promise<void>((resolve) => host.clock.after(100, resolve))
    throw errnoError('EIO', 'fsync', path)
  })
  const checkpoint = assert.rejects(journal.syncOlder(1), { code: 'EIO' })
  journal.add('a change', true)
  const isDurable = journal.durabilityCheck()
  await host.clock.advance(99)
  assert.equal(isDurable(), false)
  await host.clock.advance(1000)
  await checkpoint
  assert.deepEqual([journal.number, isDurable()], [2, true])
})
