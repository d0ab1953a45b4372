import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { checkGroup, checkTopic } from '../../../protocol/model/names.ts'
import { kafkaGroupOf, kafkaTopicOf, storedGroupOf, storedTopicOf } from './names.ts'

describe('names of Kafka clients', () => {
  it('have the documented aliases', () => {
    assert.equal(storedTopicOf('orders.eu-1_a'), 'orders%eu-1_a')
    assert.equal(storedGroupOf('app.v1:ü%|'), 'app%v1|3A|C3|BC|25|7C')
    assert.deepEqual(
      [storedTopicOf('a%b'), kafkaTopicOf('a|b'), kafkaGroupOf('a|b'), kafkaGroupOf('|41')],
      Array(4).fill(undefined),
    )
  })

  it('are valid for RocketMQ, and come back unchanged', () => {
    fc.assert(
      fc.property(
        fc.stringMatching(/^[\w.-]{3,249}$/),
        fc.string({ unit: 'grapheme', minLength: 1, maxLength: 4 }),
        (topic, group) => {
          const [storedTopic = '', storedGroup = ''] = [storedTopicOf(topic), storedGroupOf(group)]
          checkTopic(storedTopic)
          checkGroup(storedGroup)
          assert.deepEqual([kafkaTopicOf(storedTopic), kafkaGroupOf(storedGroup)], [topic, group])
        },
      ),
    )
  })
})
