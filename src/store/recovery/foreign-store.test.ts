import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

/** Creates a store with these files, as left by RocketMQ. */
function diskWith(files: Readonly<Record<string, Buffer>>): MemoryDisk {
  const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
  for (const [path, content] of Object.entries(files)) {
    disk.mkdirSync(path.slice(0, path.lastIndexOf('/')))
    const file = disk.openSync(path, 'create')
    file.writeSync([content], 0)
    file.closeSync()
  }
  return disk
}

function open(disk: MemoryDisk, settings = {}): void {
  new TestStore(testHost(disk), testSettings(settings)).store.open()
}

describe('A store that RocketMQ has written in another format', () => {
  const entry = Buffer.alloc(4096)
  entry.writeInt32BE(1, 0)
  const ledger = '/store/dledger-n0/data'

  it('is rejected if the log has the DLedger format, in the default or a configured folder', () => {
    const disk = diskWith({ [`${ledger}/${'0'.repeat(20)}`]: entry })
    const refusal = {
      kind: 'badSetting',
      message: /^the log in \/store\/dledger-n0\/data has the DLedger format/,
    }
    assert.throws(() => open(disk), refusal)
    assert.throws(() => open(disk, { commitLogDir: ledger }), refusal)
    open(disk, { acceptsLostLog: true })
    assert.throws(() => open(disk, { commitLogDir: ledger, acceptsLostLog: true }), refusal)
  })

  it('is rejected if storePathRootDir is the folder of the log', () => {
    const disk = diskWith({ [`/store/${'0'.repeat(20)}`]: Buffer.alloc(4096) })
    assert.throws(() => open(disk), { kind: 'badSetting', message: /^\/store is the folder of a log/ })
    assert.deepEqual(disk.listSync('/store'), ['0'.repeat(20)])
  })

  it('is rejected if enableLmq has moved the offsets of its groups', () => {
    const path = '/store/config/lmqConsumerOffset.json'
    const disk = diskWith({ [path]: Buffer.from('{}') })
    assert.throws(() => open(disk), { kind: 'badSetting', message: /Rename it to consumerOffset.json/ })
    disk.renameSync(path, '/store/config/consumerOffset.json')
    open(disk)
  })

  for (const dir of ['consumequeue', 'config/topics', 'config/rdb']) {
    it(`is rejected if ${dir} is a database, until it no longer is`, () => {
      const disk = diskWith({ [`/store/${dir}/CURRENT`]: Buffer.from('MANIFEST-000005\n') })
      assert.throws(() => open(disk), { message: new RegExp(`^/store/${dir} is a RocksDB`) })
      disk.mkdirSync('/store/consumequeue/T/0')
      disk.mkdirSync('/store/config')
      disk.openSync('/store/config/topics.json', 'create').closeSync()
      open(disk)
    })
  }
})
