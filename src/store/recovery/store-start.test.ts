import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { deleteBelow } from '../files/delete-below.ts'
import { writeAll } from '../files/file-sequence.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'
import { POSITIONS_FILE } from './recovery-positions.ts'

const BODIES = Array.from({ length: 200 }, (_, index) => `m${index}`)

/** Returns the disk of a store with `BODIES` in T/0. */
async function written(isClosed: boolean): Promise<FaultyDisk> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const test = new TestStore(testHost(disk, clock))
  test.store.open()
  for (const body of BODIES) await test.send({ topic: 'T', body, properties: { KEYS: body } })
  if (isClosed) await test.store.close()
  return disk.afterProcessKill()
}

const stores: Record<string, () => Promise<FaultyDisk>> = {
  'after a kill': () => written(false),
  'without queues': async () => {
    const disk = await written(true)
    deleteBelow(disk, '/store/consumequeue')
    return disk
  },
  "with only RocketMQ's files": async () => {
    const disk = await written(true)
    deleteBelow(disk, '/store/ternmq')
    return disk
  },
}

describe('a start that is given up', () => {
  for (const [name, make] of Object.entries(stores))
    it(`loses nothing at any step, ${name}`, async () => {
      const original = await make()
      let count = 1
      for (; ; count++) {
        const host = testHost(original.afterProcessKill())
        const steps = new TestStore(host).store.opening()
        if (Array.from({ length: count }, () => steps.next()).some(({ done }) => done)) break
        steps.return(undefined as never)
        const next = new TestStore(host, testSettings())
        next.store.open()
        assert.deepEqual(await next.bodies('T'), BODIES, `after ${count} steps`)
        const hits = await next.store.index?.query({
          topic: 'T',
          key: 'm199',
          beginMs: 0,
          endMs: 2 ** 50,
          countMax: 9,
        })
        assert.equal(hits?.length, 1)
      }
      assert(count > 2, `${count} steps`)
    })
})

describe('a start with old positions after a clean stop', () => {
  for (const damaged of ['first', 'second'])
    for (const [fault, at, bytes] of [
      ['a wrong body', 88, Buffer.from('!')],
      ['a zeroed header', 0, Buffer.alloc(88)],
    ] as const)
      it(`keeps the whole records after the ${damaged} one with ${fault}`, async () => {
        const disk = await written(true)
        const positions = POSITIONS_FILE.in(disk, '/store')
        const old = positions.read() ?? assert.fail()
        const test = new TestStore(testHost(disk))
        test.store.open()
        const later = ['first', 'second', 'third']
        let faultAt = 0
        for (const body of later) {
          if (body === damaged) faultAt = test.store.log.end + at
          await test.send({ topic: 'T', body })
        }
        const { files } = test.store.log
        writeAll(files.fileAt(faultAt), bytes, faultAt - files.startOf(faultAt))
        await test.store.close()
        positions.replaceSync(old)
        const next = new TestStore(testHost(disk))
        next.store.open()
        assert.equal(next.store.recovery?.cut, undefined)
        assert.deepEqual(await next.bodies('T'), [...BODIES, ...later.filter((body) => body !== damaged)])
      })
})

it('needs the repair of a damaged record that a rebuilt index lacks', async () => {
  for (const isIndexLost of [true, false]) {
    const disk = await written(true)
    disk.corrupt(`/store/commitlog/${'0'.repeat(20)}`, 88, 1)
    if (isIndexLost) deleteBelow(disk, '/store/index')
    const { store } = new TestStore(testHost(disk))
    store.damage.hasReplicas = () => true
    store.open()
    assert.equal(store.damage.isRepairRequired, isIndexLost)
  }
})
