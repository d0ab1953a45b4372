import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { testHost } from '../test-kit/test-store.ts'
import { SideFolder } from './side-folder.ts'

describe('SideFolder', () => {
  for (const failing of ['open', 'datasync', 'syncDir'])
    it(`makes a write durable with the sync after a failed ${failing}`, async () => {
      const { clock, random } = testHost()
      const disk = new FaultyDisk({ clock })
      disk.mkdirSync('/side')
      disk.syncDirSync('/')
      const folder = new SideFolder(disk, '/side')
      folder.write(0, 0, Buffer.from('sums'))
      const heal = disk.fail(({ kind }) => kind === failing, 'EMFILE')
      await assert.rejects(folder.sync(), /EMFILE/)
      heal()
      await folder.sync()
      assert.equal(String(new SideFolder(disk.afterPowerLoss('lost', random), '/side').read(0, 0, 4)), 'sums')
    })
})
