import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FILE_BYTES, queueOf, TestRetention } from '../../../../broker/test-kit/test-retention.ts'
import { decodeMessages } from '../../../../protocol/message/message-codec.ts'
import { recordsIn } from '../../../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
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
  it('leaves out the timers, delayed messages and retries of a deleted topic, and reports no loss', async () => {
    const test = ModuleFixture.open()
    const { broker, clock } = test
    const request = { group: 'g', delayLevel: 1, reconsumeTimesMax: 16, isUnitMode: false }
    for (const body of ['old', 'new']) {
      const topic = test.topic('orders').name
      await test.send({ topic, body, properties: { TIMER_DELAY_SEC: '50' } })
      await test.send({ topic, body, properties: { DELAY: '4' } })
      const physicalOffset = await test.send({ topic, body })
      await clock.advanceUntilSettled(
        broker.feature(rocketmqModel).retry.sendBack({ ...request, physicalOffset }),
        1000,
      )
      await clock.advance(2000)
      if (body === 'old') broker.deletions.deleteTopic(topic)
    }
    const queueIds = { [SystemTopic.TIMER]: 0, [SystemTopic.SCHEDULE]: 3, '%RETRY%g': 0 }
    for (const [topic, queueId] of Object.entries(queueIds)) {
      const reading = new CommittedRecords(broker).read({ topic, queueId }, 0, 9)
      const { first, next, records } = await clock.advanceUntilSettled(reading, 1000)
      const bodies = decodeMessages(records).map(({ body }) => body.toString())
      assert.deepEqual([first, next, bodies], [0, 2, ['new']], topic)
    }
    await test.close()
  })

  it('names a damaged record, and returns all others', async () => {
    for (const offset of [0, 7]) {
      const kept = await compactedTopic()
      const at = queueOf(kept.broker, 'T').entrySync(offset)?.physicalOffset ?? assert.fail()
      const found = ALL.filter((each) => each !== offset)
      assert.deepEqual(await readAfterDamage(kept, at), { found, lost: [offset] })
    }
  })

  it('names the offsets of a damaged block of retained records [sweep]', async () => {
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
