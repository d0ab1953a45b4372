import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CrashError } from '../../base/host/simulated/disk-faults.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Disk } from '../../base/host.ts'
import type { StoreSettings } from '../store-settings.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

/** Creates a store with messages in two queues, and stops it. */
async function used<Given extends Disk>(disk: Given): Promise<Given> {
  const test = storeOn(disk, {})
  test.store.open()
  for (let i = 0; i < 60; i++) await test.send({ topic: 'T', queueId: i % 2, properties: { KEYS: `k${i}` } })
  await test.store.close()
  return disk
}

function newDisk(): MemoryDisk {
  return new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
}

function storeOn(disk: Disk, settings: Partial<StoreSettings>): TestStore {
  return new TestStore(testHost(disk), testSettings(settings))
}

/** All files with their sizes. */
function filesIn(disk: MemoryDisk, dir = '/store'): string[] {
  return disk.listSync(dir).flatMap((name) => {
    const path = `${dir}/${name}`
    const stat = disk.statSync(path)
    return stat?.isDirectory ? [path, ...filesIn(disk, path)] : [`${path} ${stat?.sizeBytes}`]
  })
}

function deleteBelow(disk: MemoryDisk, dir: string): void {
  for (const name of disk.listSync(dir)) {
    if (disk.statSync(`${dir}/${name}`)?.isDirectory) deleteBelow(disk, `${dir}/${name}`)
    else disk.unlinkSync(`${dir}/${name}`)
  }
}

describe('The log of another store', () => {
  it('is rejected, like one of zeros, unless a flag accepts it', async () => {
    const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
    for (const [rootDir, topic] of [
      ['/one', 'orders'],
      ['/other', 'bills'],
    ] as const) {
      const test = storeOn(disk, { rootDir, commitLogDir: `${rootDir}/commitlog` })
      test.store.open()
      for (let i = 0; i < 30; i++) await test.send({ topic, body: `${topic} ${i} ${'x'.repeat(i)}` })
      await test.store.close()
    }
    const swapped = { rootDir: '/one', commitLogDir: '/other/commitlog' }
    const refusal = { kind: 'badSetting', message: /^the log in .* has none of the messages/ }
    assert.throws(() => storeOn(disk, swapped).store.open(), refusal)
    const own = { rootDir: '/one', commitLogDir: '/one/commitlog' }
    const again = storeOn(disk, own)
    assert.equal(again.store.open().wasCleanStop, true)
    assert.equal((await again.bodies('orders')).length, 30)
    await again.store.close()
    const accepted = storeOn(disk, { ...swapped, acceptsLostLog: true })
    accepted.store.open()
    await accepted.store.close()
  })
})

describe('A store whose log is missing', () => {
  it('is not opened, keeps queues and index, and opens completely once the folder is right', async () => {
    const disk = await used(newDisk())
    const before = filesIn(disk)
    const wrong = storeOn(disk, { commitLogDir: '/disk2/log' })
    assert.throws(() => wrong.store.open(), {
      kind: 'badSetting',
      message:
        /^the log is not in \/disk2\/log, but \/store\/consumequeue has 2 queues with messages, and there is a log in \/store\/commitlog\..*storePathCommitLog.*--accept-lost-log/,
    })
    assert.deepEqual(filesIn(disk), before)
    assert.equal(
      disk.statSync('/disk2'),
      undefined,
      'no folder is created for a log that is in another place',
    )
    const right = storeOn(disk, {})
    right.store.open()
    assert.equal((await right.bodies('T', 0)).length, 30)
    await right.store.close()
  })

  it('is detected by its positions if no queue has a file', async () => {
    const disk = await used(newDisk())
    for (const dir of ['commitlog', 'consumequeue', 'index']) deleteBelow(disk, `/store/${dir}`)
    assert.throws(() => storeOn(disk, {}).store.open(), { kind: 'badSetting', message: /the store of a log/ })
  })

  it('is detected by the queues of RocketMQ, also if a part of the log exists', async () => {
    const disk = await used(newDisk())
    deleteBelow(disk, '/store/ternmq')
    for (const name of disk.listSync('/store/ternmq')) disk.rmdirSync(`/store/ternmq/${name}`)
    disk.rmdirSync('/store/ternmq')
    const [, ...others] = disk.listSync('/store/commitlog')
    disk.mkdirSync('/disk2')
    for (const name of others) disk.renameSync(`/store/commitlog/${name}`, `/disk2/${name}`)
    assert.throws(() => storeOn(disk, {}).store.open(), {
      message: /it ended at offset \d+, and these files end/,
    })
    const commitLogDirs = { writable: ['/store/commitlog', '/disk2'], readOnly: [] }
    const whole = storeOn(disk, { commitLogDirs })
    whole.store.open()
    assert.equal((await whole.bodies('T', 1)).length, 30)
    await whole.store.close()
  })

  it('continues after the lost messages if they are accepted as lost: queues and consumers keep their offsets', async () => {
    const disk = await used(newDisk())
    deleteBelow(disk, '/store/commitlog')
    const test = storeOn(disk, { acceptsLostLog: true })
    test.store.open()
    const queue = test.store.queues.existing('T', 1)
    assert.deepEqual([queue?.localStart, queue?.maxOffset], [30, 30])
    const { queueOffset } = await test.send({ topic: 'T', queueId: 1, body: 'new' })
    assert.equal(queueOffset, 30)
    assert.deepEqual(await test.bodies('T', 1), ['new'])
    await test.store.close()
    const again = storeOn(disk, {})
    again.store.open()
    assert.deepEqual(await again.bodies('T', 1), ['new'])
    assert.equal((await again.send({ topic: 'T', queueId: 0 })).queueOffset, 30)
    await again.store.close()
  })

  it('is rejected if only a part of the log exists, and opens with all of it, moved or not', async () => {
    const disk = await used(newDisk())
    const names = disk.listSync('/store/commitlog')
    disk.mkdirSync('/moved')
    for (const name of names.slice(1)) disk.renameSync(`/store/commitlog/${name}`, `/moved/${name}`)
    assert.throws(() => storeOn(disk, {}).store.open(), {
      message:
        /^a part of the log is missing in \/store\/commitlog: it ended at offset \d+, and these files end before that\./,
    })
    disk.renameSync(`/store/commitlog/${names[0]}`, `/moved/${names[0]}`)
    const moved = storeOn(disk, { commitLogDir: '/moved' })
    moved.store.open()
    assert.equal((await moved.bodies('T', 1)).length, 30)
    await moved.store.close()
    assert.throws(() => storeOn(disk, {}).store.open(), { message: /there is a log in \/moved\./ })
    // only older files, with the others in the folder of the last start
    disk.mkdirSync('/older')
    disk.renameSync(`/moved/${names[0]}`, `/older/${names[0]}`)
    assert.throws(() => storeOn(disk, { commitLogDir: '/older' }).store.open(), {
      message: /missing in \/older: \/moved has more of its files/,
    })
  })

  for (const [what, kept] of [
    ['the end', (index: number, count: number) => index < count / 2],
    ['the middle', (index: number, count: number) => index < 1 || index === count - 1],
    ['the beginning', (index: number, count: number) => index >= count / 2],
  ] as const) {
    it(`continues without ${what} of the log if it is accepted as lost, and no queue goes back`, async () => {
      const disk = await used(newDisk())
      const names = disk.listSync('/store/commitlog')
      for (const [index, name] of names.entries())
        if (!kept(index, names.length)) disk.unlinkSync(`/store/commitlog/${name}`)
      for (const acceptsLostLog of [true, false]) {
        const test = storeOn(disk, { acceptsLostLog })
        test.store.open()
        const before = (await test.bodies('T', 1)).length
        const { queueOffset } = await test.send({ topic: 'T', queueId: 1, body: 'new' })
        assert.equal(queueOffset, acceptsLostLog ? 30 : 31)
        const bodies = await test.bodies('T', 1)
        assert.deepEqual([bodies.length, bodies.at(-1)], [before + 1, 'new'])
        await test.store.close()
      }
    })
  }

  it('continues after its lost end if the start that accepts the loss is interrupted at any point [sweep]', async () => {
    const before = await used(new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) }))
    for (const name of before.listSync('/store/commitlog').slice(1))
      before.unlinkSync(`/store/commitlog/${name}`)
    let isCut = true
    for (let index = 0; isCut; index++) {
      const first = before.afterProcessKill()
      first.crashAt(first.opCount + index)
      try {
        storeOn(first, { acceptsLostLog: true }).store.open()
        isCut = false
      } catch (error) {
        assert(error instanceof CrashError)
      }
      for (const next of [first.afterProcessKill(), first.afterPowerLoss('lost', new SeededRandom(1))]) {
        const test = storeOn(next, { acceptsLostLog: true })
        test.store.open()
        assert.equal((await test.send({ topic: 'T', queueId: 1 })).queueOffset, 30, `interrupted at ${index}`)
        await test.store.close()
      }
    }
  })

  it('opens if it is new or never had a message', async () => {
    const disk = newDisk()
    for (let i = 0; i < 2; i++) {
      const test = storeOn(disk, {})
      test.store.open()
      await test.store.close()
    }
    const moved = storeOn(disk, { commitLogDir: '/disk2/log' })
    moved.store.open()
    assert.equal((await moved.send({ topic: 'T' })).queueOffset, 0)
    await moved.store.close()
  })
})
