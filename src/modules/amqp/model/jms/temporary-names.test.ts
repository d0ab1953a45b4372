import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestHosts } from '../../test-kit/test-hosts.ts'
import { amqpModel } from '../amqp-model.ts'

describe('TemporaryNames', () => {
  it('keeps a stem for its user across a restart', async (t) => {
    const test = new TestHosts(t)
    test.queue('q')
    for (const user of ['alice', 'bob'])
      test.fixture.broker.feature(amqpModel).jms.temporaryNames.reserve(user, '/', 'ID:a-1:1:1')
    await test.restart()
    const { temporaryNames: names } = test.fixture.broker.feature(amqpModel).jms
    assert.ok(names.isFreeFor('alice', '/', 'ID:a-1:1:1') && !names.isFreeFor('bob', '/', 'ID:a-1:1:2'))
    assert.ok(names.isFreeFor('bob', '/', 'ID:a-1:2:1') && names.isFreeFor('bob', 'other', 'ID:a-1:1:1'))
  })

  it('drops the oldest stems of the user with the most', (t) => {
    const broker = new TestHosts(t).fixture.broker
    const { queues } = broker
    const { jms } = broker.feature(amqpModel)
    // for speed
    queues.define = () => undefined
    jms.temporaryNames.reserve('alice', '/', 'a')
    for (let at = 0; at < 25_000; at++)
      jms.temporaryNames.reserve('bob', '/', at % 1000 ? `b${at}` : 'renewed')
    assert.deepEqual(
      ['a', 'renewed', 'b1', 'b24999'].map((name) => jms.temporaryNames.isFreeFor('carol', '/', name)),
      [false, false, true, false],
    )
  })
})
