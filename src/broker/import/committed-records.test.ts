import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import { FILE_BYTES, queueOf, TestRetention } from '../test-kit/test-retention.ts'
import { CommittedRecords } from './committed-records.ts'

const COUNT = 40
const ALL = Array.from({ length: COUNT }, (_, offset) => offset)

async function compactedTopic(): Promise<TestRetention> {
  const kept = new TestRetention()
  const queue = kept.topic('T', { 'cleanup.policy': 'compact' })
  for (const offset of ALL) kept.put(queue, `k${offset}`, 'x'.repeat(300))
  await kept.clock.settle()
  return kept
}

/** Damages a record of the log, and reads the queue after a restart. */
async function readAfterDamage(
  kept: TestRetention,
  recordAt: number,
): Promise<{ found: number[]; lost: number[] }> {
  await kept.test.close()
  const start = recordAt - (recordAt % FILE_BYTES)
  kept.disk.corrupt(`/store/commitlog/${String(start).padStart(20, '0')}`, recordAt - start + 200, 1)
  const { broker, clock } = new TestRetention({ disk: kept.disk, clock: kept.clock })
  const committed = new CommittedRecords(broker)
  const [found, lost]: [number[], number[]] = [[], []]
  for (let offset = 0; offset < COUNT; ) {
    const reading = committed.read({ topic: 'T', queueId: 0 }, offset, 500)
    const { first, next, records } = await clock.advanceUntilSettled(reading, 1000)
    assert.ok(next > offset)
    lost.push(...ALL.slice(offset, first))
    for (const { queueOffset } of recordsIn(records)) found.push(queueOffset)
    offset = next
  }
  return { found, lost }
}

describe('the source of an import', () => {
  it('names a damaged record, and returns all others', async () => {
    for (const offset of [0, 7]) {
      const kept = await compactedTopic()
      const at = queueOf(kept.broker, 'T').entrySync(offset)?.physicalOffset ?? assert.fail()
      const found = ALL.filter((each) => each !== offset)
      assert.deepEqual(await readAfterDamage(kept, at), { found, lost: [offset] })
    }
  })

  it('names the offsets of a damaged block of retained records', async () => {
    for (const place of ['first', 'second', 'last'] as const) {
      const kept = await compactedTopic()
      await kept.expire()
      const { endPiece, firstPiece } =
        kept.broker.retained.partsOf(queueOf(kept.broker, 'T'))[0] ?? assert.fail()
      const piece = { first: firstPiece, second: firstPiece + 1, last: endPiece - 1 }[place]
      const at = queueOf(kept.broker, 'rmq_sys_kept').entrySync(piece)?.physicalOffset ?? assert.fail()
      const { found, lost } = await readAfterDamage(kept, at)
      assert.ok(lost.length > 0 && found.length > COUNT / 2, place)
      assert.deepEqual(
        [...found, ...lost].toSorted((one, other) => one - other),
        ALL,
        place,
      )
    }
  })
})
