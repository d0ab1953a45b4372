import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile, replaceFileSync } from '../base/atomic-file.ts'
import { MemoryDisk } from '../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { RELEASE, RELEASE_0_2 } from '../base/release.ts'
import { checkStoreFormat, writeStoreFormat } from './store-format.ts'
import { StoreInspector } from './store-inspector.ts'
import { TEST_START_MS, TestStore, testHost } from './test-kit/test-store.ts'

const PATH = '/store/ternmq/format.json'

/** Creates a store with one message, and returns its disk after a clean stop. */
async function stopped(): Promise<MemoryDisk> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new MemoryDisk({ clock })
  const test = new TestStore(testHost(disk, clock))
  test.store.open()
  await test.send({ topic: 'orders' })
  await test.store.close()
  return disk
}

function open(disk: MemoryDisk): TestStore {
  const test = new TestStore(testHost(disk, new VirtualClock(TEST_START_MS)))
  test.store.open()
  return test
}

describe('the format of a store', () => {
  it('is written to each store, also to one that has none yet', async () => {
    const disk = await stopped()
    const written = readFile(disk, PATH)?.toString() ?? ''
    assert.equal(JSON.parse(written).format, 1)
    for (const path of [PATH, `${PATH}.twin`]) disk.unlinkSync(path)
    await open(disk).store.close()
    assert.deepEqual(JSON.parse(String(readFile(disk, PATH))), { ...JSON.parse(written), level: 1 })
  })

  it('prevents an earlier version from opening the store, and names the required version', async () => {
    const disk = await stopped()
    replaceFileSync(disk, PATH, Buffer.from('{"format":99,"neededVersion":"3.2.0"}'))
    const before = disk.listSync('/store')
    const message = 'the store in /store has format 99, which needs TernMQ 3.2.0 or newer'
    assert.throws(() => open(disk), { kind: 'storeTooNew', message })
    assert.throws(() => new StoreInspector({ disk }, '/store').inspect(), { kind: 'storeTooNew', message })
    assert.deepEqual(disk.listSync('/store'), before)
  })

  it('names a version that also supports the feature level', async () => {
    const disk = await stopped()
    writeStoreFormat(disk, '/store', { format: 4, level: RELEASE.level, levelMin: RELEASE.level, used: [] })
    assert.throws(() => checkStoreFormat({ disk, release: RELEASE_0_2 }, '/store'), {
      message: `the store in /store has format 4, which needs TernMQ ${RELEASE.version} or newer`,
    })
  })

  it('is read as editors save it, and without a required version', async () => {
    const disk = await stopped()
    replaceFileSync(disk, PATH, Buffer.from('\uFEFF{ "format": 1 }\r\n'))
    await open(disk).store.close()
    replaceFileSync(disk, PATH, Buffer.from('{"format":99}'))
    assert.throws(() => open(disk), {
      kind: 'storeTooNew',
      message: /format 99, which needs a newer TernMQ$/,
    })
  })

  it('is not guessed if the file is damaged and has no twin', async () => {
    const disk = await stopped()
    disk.unlinkSync(`${PATH}.twin`)
    for (const content of ['', '{}', '{"format":"1"}', '{"format":0}']) {
      replaceFileSync(disk, PATH, Buffer.from(content))
      replaceFileSync(disk, PATH, Buffer.from(content))
      assert.throws(() => open(disk), { kind: 'storeUnreadable', message: /format\.json cannot be read/ })
    }
  })
})
