import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { rocketmqModel } from '../../modules/rocketmq/model/rocketmq-model.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { offsetMessageIdText } from '../../protocol/message/message-id.ts'
import { putRecord, queueOf } from '../test-kit/test-retention.ts'

describe('a body above maxMessageSize', () => {
  it('needs a topic that allows it, or a stored original', async () => {
    const test = ModuleFixture.open({ settings: { maxMessageSize: 100 } })
    const { broker } = test
    for (const name of ['small', 'large']) test.topic(name)
    for (const name of ['%RETRY%g', '%DLQ%g']) broker.feature(rocketmqModel).retry.topicForSend(name)
    broker.policies.set('large', new Map([['max.message.bytes', '200']]))
    const [stored, other] = ['s'.repeat(200), 'o'.repeat(200)]
    putRecord(broker, queueOf(broker, 'small'), { key: undefined, value: stored })
    await test.clock.settle()
    const idAt = (offset: number) => offsetMessageIdText({ host: { ip: '127.0.0.1', port: 1 }, offset })
    for (const [topic, body, properties] of [
      ['small', other, { COPIED_FROM: 'x' }],
      ['small', other, { COPIED_FROM: 'x', RETRY_TOPIC: 'large' }],
      ['small', other, { COPIED_FROM: idAt(0) }],
      ['small', stored, { COPIED_FROM: idAt(7) }],
      ['large', `${other}o`, { COPIED_FROM: 'x' }],
      ['%RETRY%g', other, { RETRY_TOPIC: 'small' }],
      ['%DLQ%g', other, {}],
    ] as const)
      assert.throws(() => test.put({ topic, body, properties }), /maxMessageSize/, JSON.stringify(properties))
    for (const [topic, body, properties] of [
      ['large', other, { COPIED_FROM: 'x' }],
      ['small', stored, { COPIED_FROM: idAt(0) }],
      ['%RETRY%g', other, { RETRY_TOPIC: 'large' }],
      ['%RETRY%g', stored, { RETRY_TOPIC: 'small', ORIGIN_MESSAGE_ID: idAt(0) }],
    ] as const)
      await test.send({ topic, body, properties })
  })
})
