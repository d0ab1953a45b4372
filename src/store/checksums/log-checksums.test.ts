import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import fc from 'fast-check'
import { readFile } from '../../base/atomic-file.ts'
import type { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { deleteBelow } from '../files/delete-below.ts'
import { offsetName } from '../files/file-sequence.ts'
import { POSITIONS_FILE } from '../recovery/recovery-positions.ts'
import { StoreInspector } from '../store-inspector.ts'
import { TEST_START_MS } from '../test-kit/test-store.ts'
import { LOG_FILE_BYTES, overwrite, TaggedStore } from '../test-kit/test-tagged.ts'
import { changedBytes } from './changed-byte.ts'

const COUNT = 400
const LOG = `/store/commitlog/${offsetName(0)}`
const SUMS_DIR = '/store/ternmq/checksums'
const SUMS = `${SUMS_DIR}/${offsetName(0)}`

let stopped: FaultyDisk
/** A readable copy of it. */
let original: FaultyDisk
let places: number[]
let digest: unknown

const placeOf = (n: number): number => places[n] ?? assert.fail()
const tagOf = (n: number): number => placeOf(n + 1) - 3
const digestOf = (test: TaggedStore): Promise<unknown> =>
  test.finish(test.store.checksums.digest(7, placeOf(COUNT)))

function flip(disk: FaultyDisk, offset: number, xor = 1): void {
  const within = offset % LOG_FILE_BYTES
  disk.corrupt(`/store/commitlog/${offsetName(offset - within)}`, within, xor)
}

function openedAfter(damage: (disk: FaultyDisk) => void, from = stopped): TaggedStore {
  const disk = from.afterProcessKill()
  damage(disk)
  return new TaggedStore(disk)
}

/** The store after a program without checksums has cut the log and written it again. */
async function rewrittenBy(program: string, kept: number, added: number): Promise<FaultyDisk> {
  const other = new TaggedStore(stopped, { endsAt: placeOf(kept) }, TEST_START_MS + 5000)
  await other.fill(added)
  const disk = await other.stop()
  deleteBelow(disk, SUMS_DIR)
  for (const name of original.listSync(SUMS_DIR))
    overwrite(disk, `${SUMS_DIR}/${name}`, 0, readFile(original, `${SUMS_DIR}/${name}`))
  const positions = POSITIONS_FILE.in(disk, '/store')
  const { logStart: _, ...older } = positions.read() ?? assert.fail()
  const untouched = POSITIONS_FILE.in(original, '/store').read() ?? assert.fail()
  positions.replaceSync(program === 'RocketMQ' ? untouched : older)
  return disk
}

describe('LogChecksums', () => {
  before(async () => {
    const test = new TaggedStore()
    places = [...(await test.fill(COUNT)), test.store.log.end]
    digest = await digestOf(test)
    assert.equal(typeof digest, 'number')
    stopped = await test.stop()
    original = stopped.afterProcessKill()
  })

  it('withhold only the record that has a flipped bit, in any of its bytes', async () => {
    const n = places.findLastIndex((place) => place < 4096)
    for (let at = placeOf(n); at < placeOf(n + 1); at += 5) {
      const test = openedAfter((disk) => flip(disk, at, 1 << (at % 8)))
      assert.deepEqual(await test.missing(COUNT), [n], `byte ${at}`)
      assert.deepEqual(test.reported, [at < 4096 ? { from: 0, end: 4096 } : { from: 4096, end: 8192 }])
    }
  })

  it('become durable with a checkpoint, also if a killed process has written them', async () => {
    const killed = new TaggedStore()
    await killed.fill(COUNT)
    await killed.finish(killed.store.log.datasync())
    killed.store.checksums.write()
    const next = new TaggedStore(killed.disk.afterProcessKill())
    const disk = (await next.stop()).afterPowerLoss('lost', new SeededRandom('power'))
    assert.deepEqual(readFile(disk, SUMS), readFile(original, SUMS))
  })

  it('are durable when the first of two overlapping saves returns', async ({ mock }) => {
    const test = new TaggedStore()
    const { disk, host, store } = test
    await test.fill(10)
    await test.finish(store.log.datasync())
    mock.method(disk, 'syncDir', async (dir: string) => {
      await new Promise<void>((resolve) => host.clock.after(5, resolve))
      disk.syncDirSync(dir)
    })
    store.checksums.write()
    disk.syncDirSync('/store/ternmq')
    const saves = Promise.race([store.checksums.save(), store.checksums.save()])
    const image = await test.finish(saves.then(() => disk.afterPowerLoss('lost', new SeededRandom('power'))))
    assert(readFile(image, SUMS)?.length)
  })

  it('clear the records that they cover in a changed Raft entry', async () => {
    const killed = new TaggedStore()
    await killed.fill(5)
    await killed.finish(killed.store.log.datasync())
    killed.store.checksums.write()
    await killed.fill(2)
    await killed.store.log.datasync()
    const [disk, end] = [killed.disk.afterProcessKill(), placeOf(7)]
    const crc = crc32Of(readFile(disk, LOG) ?? assert.fail(), 0, end)
    for (const at of [44, 45, 46]) flip(disk, placeOf(6) + at)
    const next = new TaggedStore(disk, { committedEnd: end, committedRanges: [{ from: 0, end, crc }] })
    assert.deepEqual(next.store.checksums.suspects.ranges, [{ from: placeOf(5), end }])
  })

  it('clear a saved suspect that was replaced since', async () => {
    const test = openedAfter(() => undefined)
    const { checksums, damage } = test.store
    damage.hasReplicas = () => true
    checksums.suspects.add({ from: placeOf(5), end: placeOf(6) })
    damage.save()
    assert.deepEqual(await new TaggedStore(test.disk).missing(COUNT), [])
  })

  it('leave a suspect to tools and later starts, until it matches its Raft entry', async () => {
    const killed = new TaggedStore()
    await killed.fill(7)
    await killed.store.log.datasync()
    const [disk, end] = [killed.disk.afterProcessKill(), placeOf(7)]
    const crc = crc32Of(readFile(disk, LOG) ?? assert.fail(), 0, end)
    const withEntry = { committedEnd: end, committedRanges: [{ from: 0, end, crc }] }
    const suspects = [{ from: placeOf(3), end: placeOf(4) }]
    deleteBelow(disk, SUMS_DIR)
    flip(disk, tagOf(3))
    const alone = new TaggedStore(disk, withEntry)
    alone.store.damage.save()
    const saved = await alone.stop()
    const { gaps } = new StoreInspector({ disk: saved }, '/store').inspect()
    assert.deepEqual(
      gaps.map(({ from, end }) => ({ from, end })),
      suspects,
    )
    assert.deepEqual(new TaggedStore(saved.copy()).store.checksums.suspects.ranges, suspects)
    flip(saved, tagOf(3))
    assert.deepEqual(new TaggedStore(saved, withEntry).store.checksums.suspects.ranges, [])
  })

  it('survive a moment without file descriptors', async () => {
    const disk = stopped.afterProcessKill()
    const heal = disk.fail(({ kind, path }) => kind === 'read' && path === SUMS, 'EMFILE')
    const test = new TaggedStore(disk)
    assert.deepEqual(await test.missing(COUNT), [])
    heal()
    assert.deepEqual(readFile(await test.stop(), SUMS), readFile(original, SUMS))
  })

  it('keep a damaged tag from every way to read, also in the last record', async () => {
    for (const n of [50, COUNT - 1]) {
      const open = (): TaggedStore => openedAfter((disk) => flip(disk, tagOf(n)))
      const [at, bytes] = [placeOf(n), placeOf(n + 1) - placeOf(n)]
      assert.equal(open().store.recordAt(at), undefined)
      assert.equal(await open().store.search.recordAt(at), undefined)
      assert.deepEqual(await open().store.loadRecord(at, bytes), Buffer.alloc(bytes))
      const test = open()
      await test.fill(1)
      assert.deepEqual(await test.missing(COUNT + 1), [n])
      const disk = await test.stop()
      const { gaps } = new StoreInspector({ disk }, '/store').inspect()
      assert.deepEqual(
        gaps.map(({ from, end }) => [from, end]),
        [[at, at + bytes]],
      )
      deleteBelow(disk, '/store/consumequeue')
      assert.deepEqual(await new TaggedStore(disk).missing(COUNT + 1), [n])
    }
  })

  it('keep the neighbours of damage that the records show, and no record of a block with other damage', async () => {
    const garbled = (bytes: number): Promise<number[]> =>
      openedAfter((disk) => overwrite(disk, LOG, tagOf(5) - 1, Buffer.alloc(bytes, 0xee))).missing(COUNT)
    assert.deepEqual(await garbled(30), [5, 6])
    assert.deepEqual(await garbled(3), [...places.filter((place) => place < 4096).keys()])
  })

  for (const file of ['a full file', 'the last file'])
    it(`show several changed bytes in the last block of ${file}`, async () => {
      const last = file === 'a full file' ? places.indexOf(LOG_FILE_BYTES) - 1 : COUNT - 1
      for (const n of [last - 1, last]) {
        const disk = stopped.afterProcessKill()
        for (const at of [44, 45, 46]) flip(disk, placeOf(n) + at)
        assert.notDeepEqual(new StoreInspector({ disk }, '/store').inspect().gaps, [])
        const test = new TaggedStore(disk)
        assert((await test.missing(COUNT)).includes(n))
        assert(test.reported.some(({ from, end }) => from <= placeOf(n) && placeOf(n) < end))
        assert.deepEqual([test.store.log.end, await digestOf(test)], [placeOf(COUNT), digest])
        assert((await new TaggedStore(await test.stop()).missing(COUNT)).includes(n))
      }
    })

  it('cover what was written a second before a kill', async () => {
    const test = new TaggedStore()
    await test.fill(COUNT)
    await test.host.clock.advance(1000)
    assert.deepEqual(await openedAfter((disk) => flip(disk, tagOf(300)), test.disk).missing(COUNT), [300])
  })

  it('are built again after any damage of their files', async () => {
    const damages: ((disk: FaultyDisk) => void)[] = [
      (disk) => disk.corrupt(SUMS, 7, 1),
      (disk) => overwrite(disk, SUMS, 100),
      (disk) => overwrite(disk, SUMS, 0, readFile(disk, `${SUMS_DIR}/${offsetName(LOG_FILE_BYTES)}`)),
      (disk) => deleteBelow(disk, SUMS_DIR),
    ]
    for (const damage of damages) {
      const test = openedAfter(damage)
      assert.deepEqual(await test.missing(COUNT), [])
      await test.scrub()
      assert.deepEqual([test.reported, await digestOf(test)], [[], digest])
      assert.deepEqual(readFile(await test.stop(), SUMS), readFile(original, SUMS))
    }
  })

  it('are not made of damaged records', async () => {
    const test = openedAfter((disk) => {
      deleteBelow(disk, SUMS_DIR)
      flip(disk, placeOf(50) + 89)
    })
    await test.scrub()
    assert.deepEqual(
      [test.reported, await digestOf(test)],
      [[{ from: placeOf(50), end: placeOf(51) }], { from: 4096, end: 8192 }],
    )
  })

  for (const program of ['an older release', 'RocketMQ'])
    it(`are ignored after ${program} has cut the log and written it again`, async () => {
      const cuts = [1, 100, 270, places.indexOf(LOG_FILE_BYTES) - 1, 380, COUNT - 1].flatMap((kept) =>
        [0, 1, 60, 400].map((added) => ({ kept, added })),
      )
      for (const { added, kept } of cuts) {
        // with unchanged positions, a shorter log has lost its end
        if (program === 'RocketMQ' && kept + added < COUNT) continue
        const back = new TaggedStore(await rewrittenBy(program, kept, added))
        await back.fill(40)
        const test = new TaggedStore(await back.stop())
        const missing = await test.missing(kept + added + 40)
        assert.deepEqual([missing, back.reported, test.reported], [[], [], []], `${kept} and ${added}`)
      }
    })

  it('are equal on a copy that was cut, and differ for other messages', async () => {
    const bytes = Buffer.alloc(placeOf(COUNT))
    new TaggedStore(stopped).store.log.files.readSync(bytes, 0)
    const copy = new TaggedStore()
    const { checksums, log } = copy.store
    const follower = copy.store.followLog()
    follower.append(Buffer.from(bytes).fill(7, placeOf(100)))
    log.writeSync()
    const other = await digestOf(copy)
    assert(typeof other === 'number' && other !== digest)
    checksums.write()
    log.cutAt(placeOf(100))
    follower.append(bytes.subarray(placeOf(100)))
    log.writeSync()
    assert.deepEqual([checksums.judge(bytes.subarray(0, 4096), 0), await digestOf(copy)], ['intact', digest])
  })

  it('tell the right bytes of a damaged block from others', async () => {
    const test = openedAfter((disk) => flip(disk, tagOf(50)))
    const verdicts = [original, test.disk].map((disk) =>
      test.store.checksums.judge(readFile(disk, LOG) ?? assert.fail(), 0),
    )
    assert.deepEqual([verdicts, await digestOf(test)], [['intact', 'damaged'], digest])
  })

  it('restore the zeros at the end of a file', async () => {
    const test = openedAfter((disk) => flip(disk, LOG_FILE_BYTES - 1))
    await test.scrub()
    assert.deepEqual([test.reported, readFile(test.disk, LOG)], [[], readFile(original, LOG)])
  })
})

describe('changedBytes', () => {
  it('finds any changed byte', () => {
    const blocks = fc.uint8Array({ minLength: 1, maxLength: 4096, size: 'max' })
    const finds = fc.property(blocks, fc.nat(), fc.integer({ min: 1, max: 255 }), (block, place, xor) => {
      const [changed, at] = [Buffer.from(block), place % block.length]
      changed.writeUInt8(changed.readUInt8(at) ^ xor, at)
      return changedBytes(crc32Of(changed) ^ crc32Of(Buffer.from(block)), block.length).some(
        (found) => found.at === at,
      )
    })
    fc.assert(finds, { seed: 1, numRuns: 50 })
  })
})
