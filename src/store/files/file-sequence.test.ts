import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { errnoError } from '../../base/host/errno-error.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { CommitLog } from '../commit-log/commit-log.ts'
import { FileSequence } from './file-sequence.ts'
import { HandlePool } from './handle-pool.ts'

/** Counts the blocking syncs of folders. The others wait until the test ends them. */
class SlowFolders extends MemoryDisk {
  blockingCount = 0
  readonly waiting: { isUrgent: boolean; resolve(): void; reject(error: Error): void }[] = []

  override syncDirSync(): void {
    this.blockingCount++
  }

  override syncDir(_path: string, isUrgent = false): Promise<void> {
    return new Promise((resolve, reject) => this.waiting.push({ isUrgent, resolve, reject }))
  }
}

function open() {
  const disk = new SlowFolders({ capacityBytes: 2 ** 30, clock: { nowMs: () => 0 } })
  const files = new FileSequence({ disk, handles: new HandlePool(disk), dir: '/log', fileBytes: 100 })
  const nextSync = async () => {
    await new Promise(setImmediate)
    return disk.waiting.shift() ?? assert.fail('no sync of the folder has begun')
  }
  return { disk, files, nextSync }
}

describe('the names of a file sequence', () => {
  it('stay unsynced during a sync, and if they change meanwhile', async () => {
    const { disk, files, nextSync } = open()
    files.create(0)
    const syncing = files.syncNamesAsync()
    files.syncNames()
    assert.equal(disk.blockingCount, 1)
    files.create(100)
    ;(await nextSync()).resolve()
    await syncing
    assert.equal(files.hasUnsyncedNames, true)
  })

  it('are not durable if a blocking sync fails during another', async (t) => {
    const { disk, files, nextSync } = open()
    files.create(0)
    const syncing = files.syncNamesAsync()
    t.mock.method(disk, 'syncDirSync', () => {
      throw errnoError('EIO', 'fsync', '/log')
    })
    assert.throws(() => files.syncNames(), { code: 'EIO' })
    ;(await nextSync()).resolve()
    await assert.rejects(syncing, /could not sync the file names/)
  })

  it('are not durable if an overlapping sync has failed', async () => {
    const { disk, files, nextSync } = open()
    files.create(0)
    const [first, second] = [files.syncNamesAsync(), files.syncNamesAsync()]
    const sync = await nextSync()
    assert.deepEqual(disk.waiting, [])
    sync.reject(errnoError('EIO', 'fsync', '/log'))
    await Promise.all([
      assert.rejects(first, { code: 'EIO' }),
      assert.rejects(second, /could not sync the file names/),
    ])
  })

  it('are synced off the event loop before a deletion ends', async () => {
    const { disk, files, nextSync } = open()
    for (const start of [0, 100]) files.create(start)
    let isDeleted = false
    const deleting = files.deleteFirst().then(() => (isDeleted = true))
    const sync = await nextSync()
    assert.equal(isDeleted, false)
    sync.resolve()
    await deleting
    assert.deepEqual([files.starts, files.hasUnsyncedNames, disk.blockingCount], [[100], false, 0])
  })

  it('are synced off the event loop before a new file of the log counts as durable', async () => {
    const { disk, files, nextSync } = open()
    const log = new CommitLog(files, 1000)
    log.appendBytes(Buffer.alloc(100), 0, 100)
    disk.blockingCount = 0
    log.appendBytes(Buffer.alloc(10), 0, 10)
    log.writeSync()
    const syncing = log.datasync()
    const sync = await nextSync()
    assert.deepEqual([sync.isUrgent, log.durableEnd], [true, 0])
    sync.resolve()
    assert.deepEqual([await syncing, disk.blockingCount], [110, 0])
  })
})
