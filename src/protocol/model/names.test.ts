import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  checkGroup,
  checkTopic,
  dlqTopicOf,
  GROUP_LENGTH_MAX,
  groupOfTopic,
  isDlqTopic,
  isForbiddenToSend,
  isRetryTopic,
  isSystemGroup,
  isSystemTopic,
  popRetryTopicOf,
  popRetryTopicV2Of,
  replyTopicOf,
  retryTopicOf,
  SystemTopic,
} from './names.ts'

describe('names', () => {
  it('reports which rule a name violates', () => {
    const broken: [string, RegExp][] = [
      ['', /^the topic name is empty$/],
      [' \t', /^the topic name is empty$/],
      ['x'.repeat(250), /is too long: 250 characters, the maximum is 249$/],
      [`%DLQ%${'x'.repeat(508)}`, /is too long: 513 characters, the maximum is 512$/],
      ['../etc', /^invalid topic name "\.\.\/etc": only letters, digits and % \| _ - are allowed$/],
      ['a\u0000', /^invalid topic name/],
    ]
    for (const [topic, message] of broken) {
      assert.throws(() => checkTopic(topic), { kind: 'invalidParameter', message })
    }
    assert.throws(
      () => checkGroup('g'.repeat(GROUP_LENGTH_MAX + 1)),
      /^MqError: group name g+\.\.\. is too long: 256 characters/,
    )
  })

  it('derives the topics of a group, also for long group names', () => {
    const group = 'g'.repeat(248)
    checkTopic(retryTopicOf(group))
    checkTopic(dlqTopicOf(group))
    assert.equal(isRetryTopic(retryTopicOf(group)) && !isDlqTopic(retryTopicOf(group)), true)
    assert.deepEqual([retryTopicOf('g'), dlqTopicOf('g'), 'T'].map(groupOfTopic), ['g', 'g', undefined])
    assert.equal(popRetryTopicOf('g', 'T'), '%RETRY%g_T')
    assert.equal(popRetryTopicV2Of('g', 'T'), '%RETRY%g+T')
    assert.equal(replyTopicOf('C'), 'C_REPLY_TOPIC')
  })

  it('recognizes names reserved by RocketMQ', () => {
    assert.equal(Object.values(SystemTopic).every(isSystemTopic), true)
    assert.deepEqual(['rmq_sys_wheel_timer', 'T', 'constructor'].map(isSystemTopic), [true, false, false])
    assert.deepEqual(
      [SystemTopic.SCHEDULE, SystemTopic.AUTO_CREATE, SystemTopic.TRACE].map(isForbiddenToSend),
      [true, false, false],
    )
    assert.deepEqual(['CID_RMQ_SYS_ANY', 'TOOLS_CONSUMER', 'mine'].map(isSystemGroup), [true, true, false])
  })
})
