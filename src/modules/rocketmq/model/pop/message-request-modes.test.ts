import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../../base/steps.ts'
import { TEST_POP_SETTINGS } from '../../../../broker/test-kit/broker-fixture.ts'
import { prettyFastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import { MessageRequestModes } from './message-request-modes.ts'

const setting = { topic: 'orders', consumerGroup: 'billing', mode: 'POP', popShareQueueNum: 2 } as const

describe('MessageRequestModes', () => {
  it('returns the mode set for a group and topic, or the default', async () => {
    const pop = { ...TEST_POP_SETTINGS, defaultMessageRequestMode: 'POP' } as const
    const test = ModuleFixture.open({ settings: { pop } })
    const { requestModes } = test.broker.feature(rocketmqModel)
    assert.deepEqual(requestModes.of('orders', 'billing'), { ...setting, popShareQueueNum: -1 })
    assert.equal(requestModes.of('%RETRY%billing', 'billing').mode, 'PULL', 'retry topics are always pulled')
    assert.throws(() => requestModes.set(setting), { kind: 'topicNotExist' })
    test.topic('orders')
    assert.throws(() => requestModes.set({ ...setting, topic: '%RETRY%billing' }), { kind: 'noPermission' })
    requestModes.set(setting)
    assert.deepEqual(requestModes.of('orders', 'billing'), setting)
    assert.ok(test.broker.groups.get('billing'), 'the group is created')
    await test.close()
  })

  it('creates no group if autoCreateSubscriptionGroup is off', async () => {
    const test = ModuleFixture.open({ settings: { autoCreateSubscriptionGroup: false } })
    test.topic('orders')
    assert.throws(() => test.broker.feature(rocketmqModel).requestModes.set(setting), {
      kind: 'groupNotExist',
    })
    await test.close()
  })

  it('is the same after replaying its journal and after reading its file', async () => {
    const test = ModuleFixture.open()
    test.topic('orders')
    test.broker.groups.getOrCreate('billing')
    const lines: string[] = []
    test.broker.feature(rocketmqModel).requestModes.table.onChange = (line) => lines.push(line)
    test.broker.feature(rocketmqModel).requestModes.set(setting)
    const { groups, settings, topics } = test.broker
    const replayed = new MessageRequestModes({
      settings,
      hasTopic: (name) => topics.get(name) !== undefined,
      groups,
    })
    for (const line of lines) replayed.table.replay(line)
    const read = new MessageRequestModes({
      settings,
      hasTopic: (name) => topics.get(name) !== undefined,
      groups,
    })
    runToEnd(
      read.table.prepare(
        prettyFastJsonBytes(test.broker.feature(rocketmqModel).requestModes.table.content()),
      ),
    )()
    for (const each of [replayed, read]) assert.deepEqual(each.of('orders', 'billing'), setting)
    await test.close()
  })
})
