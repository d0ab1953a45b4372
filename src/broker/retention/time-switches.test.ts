import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { CommittedRecords } from '../../modules/rocketmq/model/import/committed-records.ts'
import { decodeMessages, type MessageExt } from '../../protocol/message/message-codec.ts'
import { imageOf } from '../../store/test-kit/test-crash.ts'
import { restart, TestRetention } from '../test-kit/test-retention.ts'
import { hasAppendTimeAt } from './topic-policies.ts'

const AHEAD_MS = 777

/** Sets the type, and sends a record for each key. Its body is the type. */
async function sendAs(kept: TestRetention, type: string, keys: string): Promise<void> {
  kept.topic('T', { 'cleanup.policy': 'compact', 'message.timestamp.type': type })
  for (const KEYS of keys)
    await kept.test.send({ topic: 'T', body: type, properties: { KEYS }, clientAheadMs: AHEAD_MS })
}

async function expectTypes(kept: TestRetention, keys: string): Promise<void> {
  const records = await kept.read('T')
  assert.equal(records.map(({ key }) => key).join(''), keys)
  for (const { offset, value } of records)
    assert.equal(hasAppendTimeAt(kept.broker.policies.of('T'), 0, offset), value === 'LogAppendTime')
}

describe('the timestamp type of a record', () => {
  it('survives compaction, and decides the time that an import gets', async () => {
    const kept = new TestRetention({ appendsCrc: true })
    const firstMs = kept.clock.nowMs()
    await sendAs(kept, 'CreateTime', 'ab')
    await sendAs(kept, 'LogAppendTime', 'cbc')
    await kept.expire()
    const laterMs = kept.clock.nowMs()
    await sendAs(kept, 'LogAppendTime', 'd')
    await sendAs(kept, 'CreateTime', 'e')
    await expectTypes(kept, 'abcde')
    const exported: MessageExt[] = []
    for (let offset = 0; offset < 7; ) {
      const reading = new CommittedRecords(kept.broker).read({ topic: 'T', queueId: 0 }, offset, 9)
      const { next, records } = await kept.clock.advanceUntilSettled(reading, 1000)
      exported.push(...decodeMessages(records))
      offset = next
    }
    assert.deepEqual(
      exported.map(({ bornTimestamp }) => bornTimestamp),
      [firstMs + AHEAD_MS, firstMs, firstMs, laterMs, laterMs + AHEAD_MS],
    )
    await expectTypes(restart(kept, 'kill'), 'abcde')
  })

  for (const isSlave of [false, true])
    it(`is right if the table is ahead of the log after ${isSlave ? 'a promotion' : 'a power cut'}`, async () => {
      const first = new TestRetention()
      await sendAs(first, 'CreateTime', 'a')
      await first.clock.advance(11_000)
      await sendAs(first, 'CreateTime', 'xy')
      await sendAs(first, 'LogAppendTime', 'z')
      first.disk.crash()
      const clock = new VirtualClock(first.clock.nowMs())
      let kept = new TestRetention({ disk: imageOf(first.disk, 'lost'), clock, isSlave })
      const switches = () => kept.broker.policies.of('T').timeSwitches.get(0)
      if (isSlave) {
        assert.deepEqual(switches(), [3], 'a replica may still get these records')
        // a promotion starts the broker again
        kept = restart(kept, 'kill')
      }
      assert.deepEqual(switches(), [1])
      await sendAs(kept, 'LogAppendTime', 'bcd')
      await kept.broker.store.log.datasync()
      await expectTypes(restart(kept, 'lost'), 'abcd')
    })
})
