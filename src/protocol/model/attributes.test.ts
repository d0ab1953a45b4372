import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  alterAttributes,
  groupAttributeRules,
  parseAttributeChanges,
  topicAttributeRules,
} from './attributes.ts'

const rules = topicAttributeRules
const none = new Map<string, string>()

describe('parseAttributeChanges', () => {
  it('parses attributes to set and to remove', () => {
    assert.deepEqual(
      [...parseAttributeChanges('+message.type=FIFO,-cleanup.policy')],
      [
        ['+message.type', 'FIFO'],
        ['-cleanup.policy', ''],
      ],
    )
    assert.equal(parseAttributeChanges('').size, 0)
  })

  it('refuses names without a sign, and duplicate names', () => {
    for (const text of ['message.type=FIFO', '-message.type=FIFO', '+message.type', '+a=1,+a=2']) {
      assert.throws(() => parseAttributeChanges(text), { kind: 'invalidParameter' }, text)
    }
  })
})

describe('alterAttributes', () => {
  it('sets, changes and removes attributes', () => {
    const altered = alterAttributes(
      rules,
      undefined,
      parseAttributeChanges('+message.type=FIFO,+queue.type=SimpleCQ'),
    )
    assert.deepEqual(
      [...altered],
      [
        ['message.type', 'FIFO'],
        ['queue.type', 'SimpleCQ'],
      ],
    )
    assert.equal(
      alterAttributes(rules, altered, parseAttributeChanges('+message.type=DELAY')).get('message.type'),
      'DELAY',
    )
    assert.deepEqual(
      [...alterAttributes(rules, altered, parseAttributeChanges('-message.type'))],
      [['queue.type', 'SimpleCQ']],
    )
    assert.deepEqual(alterAttributes(rules, altered, none), altered)
  })

  it('describes the problem of an invalid change', () => {
    const current = new Map([['queue.type', 'SimpleCQ']])
    const faults: [ReadonlyMap<string, string> | undefined, string, RegExp][] = [
      [undefined, '+no.such=1', /no\.such does not exist/],
      [undefined, '+message.type=ODD', /must be one of UNSPECIFIED, NORMAL/],
      [undefined, '+cleanup.policy=COMPACTION', /COMPACTION is not supported/],
      [undefined, '+queue.type=Batch', /must be one of SimpleCQ, BatchCQ/],
      [undefined, '+reserve.time=long', /must be an integer of -1 or more/],
      [undefined, '-message.type', /is not set and cannot be removed/],
      [current, '+queue.type=SimpleCQ', /can only be set when the topic is created/],
      [current, '-message.type', /is not set and cannot be removed/],
      [undefined, '+constructor=1', /does not exist/],
    ]
    for (const [given, text, message] of faults) {
      assert.throws(() => alterAttributes(rules, given, parseAttributeChanges(text)), {
        kind: 'invalidParameter',
        message,
      })
    }
  })

  it('refuses a name that is both set and removed, and one without a sign', () => {
    const both = new Map([
      ['+message.type', 'FIFO'],
      ['-message.type', ''],
    ])
    assert.throws(() => alterAttributes(rules, none, both), /is given twice/)
    assert.throws(
      () => alterAttributes(rules, none, new Map([['message.type', 'FIFO']])),
      /must have \+ or -/,
    )
  })

  it('has no attributes for groups', () => {
    assert.throws(() => alterAttributes(groupAttributeRules, none, new Map([['+a', '1']])), /does not exist/)
  })
})
