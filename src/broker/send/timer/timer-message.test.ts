import assert from 'node:assert/strict'
import { it } from 'node:test'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan, storedLogOffsetOf } from '../../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import { BrokerFixture } from '../../test-kit/broker-fixture.ts'
import { timerEntryOf } from './timer-message.ts'

it('timerEntryOf moves a delay with the clock, even if this call is the first to notice that the clock was set', async () => {
  const test = BrokerFixture.open()
  test.topic('orders', 1)
  await test.send({ topic: 'orders', properties: { TIMER_DELAY_MS: '60000' } })
  const { store } = test.broker
  const queue = store.queues.existing(SystemTopic.TIMER, 0)
  const bytes = queue && store.recordOf(queue, 0)
  assert.ok(bytes)
  const record = new RecordScan()
  record.read(bytes, 0, bytes.length, storedLogOffsetOf(bytes))
  const properties = new PropertyScan()
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  const dueMs = (): number => timerEntryOf(record, properties, store.time, 86_400_000)?.dueMs ?? 0
  const beforeMs = dueMs()
  test.clock.setWallMs(test.clock.nowMs() + 3_600_000)
  assert.equal(dueMs(), beforeMs + 3_600_000)
  await test.close()
})
