import assert from 'node:assert/strict'
import { it } from 'node:test'
import { errnoError } from '../../base/host/errno-error.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { testHost } from '../test-kit/test-store.ts'
import { SegmentBuilder } from './segment-builder.ts'

const MIB = 2 ** 20

it('syncs a large segment in parts, and fails with the sync of a part', async (t) => {
  const { clock, disk } = testHost()
  const file = disk.openSync('/segment', 'create')
  const syncedMiB: number[] = []
  t.mock.method(file, 'datasync', async () => {
    if (syncedMiB.push(file.sizeSync() / MIB) === 2) throw errnoError('EIO', 'fdatasync', '/segment')
  })
  const head = { name: 'segment', logEnd: 0, label: '' }
  const builder = new SegmentBuilder({ file, head, slices: new WorkSlices(clock), keysOf: undefined })
  const fill = async (): Promise<void> => {
    for (let count = 0; count < 20; count++) {
      builder.bytes += builder.reserve(MIB).length
      await builder.write()
    }
  }
  await assert.rejects(fill(), { code: 'EIO' })
  assert.deepEqual(syncedMiB, [8, 16])
})
