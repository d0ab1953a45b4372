import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { readFile } from '../base/atomic-file.ts'
import type { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { CQ_ENTRY_BYTES } from './consume-queue/queue-entry.ts'
import { offsetName } from './files/file-sequence.ts'
import { StoreInspector } from './store-inspector.ts'
import { BatchStore, endAfter, QUEUE_DIR, type Stored, withoutQueues } from './test-kit/test-batches.ts'
import { imageOf } from './test-kit/test-crash.ts'
import { testHost } from './test-kit/test-store.ts'
import { overwrite } from './test-kit/test-tagged.ts'

const LOG_FILE = `/store/commitlog/${offsetName(0)}`

/** Byte and bit in an entry: of its position, size, kind, end and count. */
const FLIPS = [
  [7, 4],
  [11, 1],
  [12, 0x40],
  [14, 1],
  [15, 1],
  [15, 0x40],
  [19, 2],
  [19, 0x20],
] as const

describe('Damage in a store with batches', () => {
  let disk: FaultyDisk
  let stored: Stored[]
  before(async () => {
    ;({ disk, stored } = await BatchStore.stopped())
  })

  function changed(change: (image: FaultyDisk) => void): FaultyDisk {
    const image = disk.afterProcessKill()
    change(image)
    return image
  }

  function* damagedQueues(): Generator<[string, FaultyDisk]> {
    const intact = disk.afterProcessKill()
    for (const name of intact.listSync(QUEUE_DIR)) {
      const path = `${QUEUE_DIR}/${name}`
      yield [`${name} deleted`, changed((image) => image.unlinkSync(path))]
      yield [`${name} cut`, changed((image) => overwrite(image, path, 112))]
      yield [`${name} zeros`, changed((image) => overwrite(image, path, 52, Buffer.alloc(128)))]
      for (const slot of [0, 2, 7, Math.ceil(intact.dataEndSync(path, 0) / CQ_ENTRY_BYTES) - 1])
        for (const [byte, bit] of FLIPS)
          yield [
            `${name} slot ${slot} byte ${byte} bit ${bit}`,
            changed((image) => image.corrupt(path, slot * CQ_ENTRY_BYTES + byte, bit)),
          ]
    }
  }

  it('is repaired by readers if it is in a queue', async () => {
    for (const [name, image] of damagedQueues()) {
      const test = new BatchStore(image)
      await test.expect(stored, endAfter(stored), name)
      assert.equal(test.store.damaged.count, 0, name)
      const all = [...stored, ...(await test.add([4, 0]))]
      await new BatchStore(await test.stop()).expect(all, endAfter(stored) + 5, `${name}, again`)
    }
  })

  it('is repaired by the scrubber if it is in a queue', async () => {
    for (const [name, image] of damagedQueues()) {
      const test = new BatchStore(image)
      await test.scrub()
      test.expectEntries(stored, name)
    }
  })

  it('is reported by a check, which does not blame the log for a queue', () => {
    for (const [name, image] of damagedQueues()) {
      if (!name.includes('slot')) continue
      const { gaps, queues } = new StoreInspector(testHost(image), '/store').inspect()
      assert.deepEqual([name, gaps, queues.map(({ wrongEntries }) => wrongEntries > 0)], [name, [], [true]])
    }
  })

  it('is repaired after a crash in any write of a repair', async () => {
    for (const name of disk.afterProcessKill().listSync(QUEUE_DIR)) {
      const image = changed((each) => overwrite(each, `${QUEUE_DIR}/${name}`, 60, Buffer.alloc(20)))
      for (let step = 0; ; step++) {
        const test = new BatchStore(image)
        test.disk.crashAt(test.disk.opCount + step, 0.5)
        await test.finish(test.records('T')).catch(() => assert(test.disk.hasCrashed))
        const { hasCrashed } = test.disk
        for (const outcome of ['kill', `torn ${step}`, `torn ${step + 100}`] as const)
          await new BatchStore(imageOf(test.disk, outcome)).expect(
            stored,
            endAfter(stored),
            `${name} ${step} ${outcome}`,
          )
        if (!hasCrashed) break
      }
    }
  })

  async function expectLoss(image: FaultyDisk, lost: Stored, kind: string): Promise<void> {
    const others = stored.filter((record) => record !== lost)
    const starts = {
      plain: new BatchStore(image),
      rebuild: new BatchStore(image, { isRebuild: true }),
      lost: new BatchStore(withoutQueues(image)),
    }
    for (const [start, test] of Object.entries(starts)) {
      const name = `${kind} of ${lost.queueOffset}, ${start}`
      // a damaged last record can claim more offsets than it had
      const end = Math.max(endAfter(stored), lost === stored.at(-1) ? test.queue.maxOffset : 0)
      await test.expect(others, end, name)
      if (start === 'plain') assert.equal(test.store.damaged.count, lost.count, name)
      assert.equal(new BatchStore(await test.stop()).queue.maxOffset, end, name)
    }
  }

  it('loses only a damaged batch, and never its offsets', async () => {
    const log = readFile(disk.afterProcessKill(), LOG_FILE) ?? assert.fail()
    for (const lost of stored.filter((_, index) => [5, 31, 70, 71].includes(index))) {
      const at = lost.physicalOffset
      const countAt = log.indexOf('INNER_NUM', at) + 10
      const flips = {
        magic: [at + 5, 1],
        offset: [at + 27, 2],
        flag: [at + 39, 0x80],
        body: [at + 89, 1],
        more: [countAt, 2],
        fewer: [countAt, 1],
      } as const
      for (const [kind, [position, bit]] of Object.entries(flips)) {
        const image = changed((each) => each.corrupt(LOG_FILE, position, bit))
        await expectLoss(image, lost, kind)
      }
    }
  })
})
