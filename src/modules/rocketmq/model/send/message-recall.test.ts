import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hostBytes } from '../../../../protocol/message/message-codec.ts'
import { recallHandleText } from '../../../../protocol/message/recall-handle.ts'
import { TEST_START_MS } from '../../../../store/test-kit/test-store.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

const BORN_HOST = hostBytes({ ip: '127.0.0.1', port: 40_000 })
const HANDLE = {
  topic: 'orders',
  brokerName: 'broker-a',
  deliverMs: TEST_START_MS + 30_001,
  messageId: 'id-1',
}

function opened(
  settings: NonNullable<Parameters<typeof ModuleFixture.open>[0]>['settings'] = {},
): ModuleFixture {
  const test = ModuleFixture.open({ settings })
  test.topic('orders', 1)
  return test
}

async function recall(test: ModuleFixture, handle: string, topic = 'orders'): Promise<string> {
  const recalled = test.broker.feature(rocketmqModel).recalls.recall({
    topic,
    handle,
    producerGroup: 'g',
    bornHost: BORN_HOST,
  })
  await Promise.allSettled([recalled, test.clock.settle()])
  return recalled
}

describe('MessageRecall', () => {
  it('refuses the topic of a delayed exchange', async () => {
    const [test, topic] = [opened(), `rmq_sys_host_due_${'a'.repeat(22)}`]
    test.broker.topics.ensure(topic, { perm: 0 })
    await assert.rejects(recall(test, recallHandleText({ ...HANDLE, topic }), topic), {
      kind: 'noPermission',
    })
  })

  it('recalls a message before it is due', async () => {
    const test = opened()
    for (const id of ['id-1', 'id-2'])
      test.put({ topic: 'orders', body: id, properties: { TIMER_DELAY_SEC: '30', UNIQ_KEY: id } })
    await test.clock.advance(10_000)
    // if a message is due exactly on a second, RocketMQ's handle contains the previous second
    const handle = recallHandleText({ ...HANDLE, deliverMs: TEST_START_MS + 29_001 })
    assert.equal(await recall(test, handle), 'id-1')
    await test.clock.advance(60_000)
    assert.deepEqual(await test.bodies('orders'), ['id-2'])
    await test.close()
  })

  it('refuses the same requests as RocketMQ', async () => {
    const closed = opened({ recallMessageEnable: false })
    await assert.rejects(recall(closed, ''), { kind: 'noPermission' })
    await closed.close()
    const test = opened()
    await assert.rejects(recall(test, '', 'nothing'), { kind: 'topicNotExist' })
    for (const [handle, kind] of [
      ['', 'badHandle'],
      [recallHandleText({ ...HANDLE, topic: 'others' }), 'badHandle'],
      [recallHandleText({ ...HANDLE, brokerName: 'broker-b' }), 'badHandle'],
      [recallHandleText({ ...HANDLE, deliverMs: TEST_START_MS }), 'tooLate'],
      [recallHandleText({ ...HANDLE, deliverMs: TEST_START_MS + 4 * 24 * 3_600_000 }), 'tooLate'],
    ] as const) {
      await assert.rejects(recall(test, handle), { kind })
    }
    await test.close()
  })
})
