import assert from 'node:assert/strict'
import { it } from 'node:test'
import { errnoError } from '../../../base/host/errno-error.ts'
import { Turn } from '../../../base/turn.ts'
import { testHost } from '../../../store/test-kit/test-store.ts'
import { JournalTwins } from './journal-twins.ts'
import { MetadataJournal } from './metadata-journal.ts'

it('replaces a journal that was begun while a sync of its folder failed', async (t) => {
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
  t.mock.method(host.disk, 'syncDir').mock.mockImplementationOnce(async (path) => {
    journal.begin()
    throw errnoError('EIO', 'fsync', path)
  })
  journal.add('a change', true)
  await host.clock.advance(1000)
  assert.deepEqual([failures, journal.number, journal.ensureSynced()], [[true], 3, true])
})
