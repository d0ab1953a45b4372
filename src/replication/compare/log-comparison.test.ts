import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { writeAll } from '../../store/files/file-sequence.ts'
import type { TestStore } from '../../store/test-kit/test-store.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import { TestGroup } from '../test-kit/test-group.ts'
import { type ComparedLog, localLog, remoteLog, serveLog } from './compared-log.ts'
import { LogComparison } from './log-comparison.ts'

const FILE_BYTES = 16 * 1024
const usual = (): string => 'x'.repeat(1000)

/** A log of 100 messages, and its end before each of them. Equal bodies give equal logs. */
async function logOf(bodyOf: (index: number) => string) {
  const group = new TestGroup(FILE_BYTES)
  const disk = new MemoryDisk({ clock: group.clock })
  const test = group.alone(disk)
  const ends: number[] = []
  for (let index = 0; index < 100; index++) {
    ends.push(test.store.log.end)
    await test.send({ topic: 'orders', body: bodyOf(index), properties: { TAGS: 'paid' } })
  }
  return { group, disk, test, ends }
}

async function divergenceOf(own: TestStore, other: ComparedLog): Promise<number | undefined> {
  const comparison = new LogComparison({ own: localLog(own.store), other })
  await comparison.run()
  return comparison.divergedAt
}

function servedLog({ store }: TestStore): ComparedLog {
  const handlers = new Map<string, Parameters<ReplicaCalls['serve']>[1]>()
  serveLog({ serve: (name, handler) => void handlers.set(name, handler) }, localLog(store))
  return remoteLog(
    { call: async (peer, name, request) => (handlers.get(name) ?? assert.fail())(request, peer) },
    'peer',
  )
}

describe('the comparison of two logs', () => {
  it('finds the first record that differs, also if all later ones are the same', async () => {
    const { ends, test } = await logOf(usual)
    for (const odd of [0, 37, 99, 100])
      for (const body of ['y'.repeat(1000), 'y'.repeat(15_500)]) {
        const other = await logOf((index) => (index === odd ? body : usual()))
        assert.equal(await divergenceOf(test, localLog(other.test.store)), ends[odd])
      }
  })

  it('reads a large last record only if the digests do not show that it is the same', async () => {
    const record = { from: 5_000_000, end: 20_000_000 }
    let reads = 0
    // only the head of the record differs
    const logWith = (crc: number): ComparedLog => ({
      span: async () => ({ from: 0, end: record.end }),
      digest: async ({ end, from }) => (from <= record.from && record.from < end ? crc : 0),
      marks: async ({ end }) => {
        reads++
        return end > record.from ? [{ ...record, crc }] : []
      },
    })
    const compare = async (own: ComparedLog, other: ComparedLog): Promise<unknown[]> => {
      const comparison = new LogComparison({ own, other })
      await comparison.run()
      return [comparison.isTailSame, comparison.divergedAt]
    }
    assert.deepEqual(await compare(logWith(1), logWith(1)), [true, undefined])
    assert.equal(reads, 0)
    assert.deepEqual(await compare(logWith(1), logWith(2)), [false, record.from])
    const unsummed = (crc: number): ComparedLog => ({ ...logWith(crc), digest: async () => undefined })
    assert.deepEqual(await compare(unsummed(1), unsummed(2)), [false, record.from])
  })

  it('does not read a large record again for the marks after it', async (t) => {
    const group = new TestGroup(1024 * 1024)
    const test = group.alone(new MemoryDisk({ clock: group.clock }))
    await test.send({ topic: 'orders', body: 'x'.repeat(300_000) })
    const { log } = test.store
    const from = log.end
    await test.send({ topic: 'orders' })
    const { mock } = t.mock.method(log.files, 'readSync')
    assert.equal((await localLog(test.store).marks({ from, end: log.end }))[0]?.from, from)
    assert.ok(mock.calls.reduce((sum, call) => sum + call.arguments[0].length, 0) < 100_000)
  })

  it('finds a lasting divergence without digests', async () => {
    const { ends, test } = await logOf(usual)
    const other = await logOf((index) => (index < 37 ? usual() : 'y'.repeat(1000)))
    assert.equal(
      await divergenceOf(test, { ...localLog(other.test.store), digest: async () => undefined }),
      ends[37],
    )
  })

  it('compares the records around damaged blocks without checksums [sweep]', async () => {
    const { ends, test } = await logOf(usual)
    for (const odd of [3, 21, 50, 90, 100]) {
      const other = await logOf((index) => (index === odd ? 'y'.repeat(1000) : usual()))
      const { checksums, log } = other.test.store
      await other.group.clock.advance(11_000)
      for (const index of [20, 70]) {
        const at = (ends[index] ?? 0) + 500
        checksums.forget(at, at + 1)
        writeAll(log.files.fileAt(at), Buffer.from('?'), at % FILE_BYTES)
      }
      assert.equal(await divergenceOf(test, servedLog(other.test)), ends[odd])
      assert.equal(await divergenceOf(other.test, servedLog(test)), ends[odd])
    }
  })

  it('spreads many gaps over several runs, and reaches a divergence behind them', async () => {
    const [step, oddAt] = [1_000_000, 40_500_000]
    let longDigests = 0
    const logWith = (crc: number, gapsEnd: number): ComparedLog => ({
      span: async () => ({ from: 0, end: 50 * step }),
      digest: async ({ end, from }) => {
        const gap = Math.ceil(from / step) * step
        if (gapsEnd === 0 && end - from > step) longDigests++
        if (gap < Math.min(end, gapsEnd)) return { from: gap, end: gap + 4096 }
        return from <= oddAt && oddAt < end ? crc : 0
      },
      marks: async ({ end, from }) =>
        from <= oddAt && oddAt < end ? [{ from: oddAt, end: oddAt + 1, crc }] : [],
    })
    const comparison = new LogComparison({ own: logWith(1, 0), other: logWith(2, 40 * step) })
    await comparison.run()
    // the tail, the whole span, and the rest after each of 16 gaps
    assert.equal(longDigests, 18)
    await comparison.run()
    await comparison.run()
    assert.equal(comparison.divergedAt, oddAt)
  })

  it('does not take damage for a divergence, even if the digests differ', async () => {
    const [{ ends, test }, other] = [await logOf(usual), await logOf(usual)]
    const { files } = other.test.store.log
    // a store time, which the CRC of a record does not cover, and a body
    for (const at of [(ends[37] ?? 0) + 63, (ends[99] ?? 0) + 500])
      writeAll(files.fileAt(at), Buffer.from('?'), at % FILE_BYTES)
    assert.equal(
      await divergenceOf(test, { ...localLog(other.test.store), digest: async () => 1 }),
      undefined,
    )
  })

  for (const fault of ['is torn', 'ends with garbage', 'is in a damaged range'])
    it(`ignores a record without a checksum that ${fault}`, async () => {
      const [{ ends, test }, other] = [await logOf(usual), await logOf(usual)]
      const { checksums, damage, log } = other.test.store
      const [from, end] = [ends[99] ?? 0, log.end]
      await other.group.clock.advance(11_000)
      checksums.forget(from, end)
      const last = { 'is torn': 0, 'ends with garbage': 0xee }[fault] ?? 0x3f
      writeAll(log.files.fileAt(from), Buffer.of(last), (end - 1) % FILE_BYTES)
      if (fault === 'is in a damaged range') damage.add({ from, end })
      assert.equal(
        await divergenceOf(test, { ...localLog(other.test.store), digest: async () => 1 }),
        undefined,
      )
    })

  it('stops a slave whose last record is that of its master', async () => {
    const [own, other] = [
      await logOf((index) => (index === 37 ? 'y'.repeat(1000) : usual())),
      await logOf(usual),
    ]
    for (const { group, test } of [own, other]) await group.close(test)
    const { group } = own
    const master = await group.master({}, other.disk)
    const { slave, test } = group.slave(1, { disk: own.disk })
    await group.clock.advance(2000)
    await master.test.send({ topic: 'orders' })
    await group.clock.advance(20_000)
    assert.deepEqual(
      [slave.status, slave.refusal?.isDiverged, slave.refusal?.commonEnd],
      ['refused', true, own.ends[37]],
    )
    assert.ok(test.store.log.end < master.test.store.log.end)
  })
})
