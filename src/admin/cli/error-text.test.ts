import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClientError } from '../../client/client-error.ts'
import type { ClientErrorCode } from '../../client/index.ts'
import { verbs } from '../../server/offers.ts'
import { errorText } from './error-text.ts'

/** The text after an error of a server. */
function textOf(words: string, code: ClientErrorCode, message: string): string {
  const verb = verbs.find(({ noun, name }) => `${noun} ${name}` === words)
  assert(verb, words)
  const error = new ClientError(code, message, { responseCode: 1 })
  return errorText(error, { namesrv: '127.0.0.1:9876', verb, given: {}, hasTls: false })
}

describe('the hint after an error', () => {
  const cases: readonly [string, string, ClientErrorCode, string, RegExp | undefined][] = [
    ['about access keys', 'topic list', 'noPermission', 'check signature failed', /TERNMQ_ACCESS_KEY/],
    [
      'about access keys',
      'topic list',
      'noPermission',
      'User:a has no permission to access Topic:t from ::1',
      /TERNMQ_ACCESS_KEY/,
    ],
    ['about access keys', 'acl users', 'noPermission', 'User:a is not found.', /TERNMQ_ACCESS_KEY/],
    ['about access keys', 'group mode', 'noPermission', 'retry topic is not allowed to set mode', undefined],
    ['about access keys', 'message send', 'noPermission', 'topic t is not writable', undefined],
    ['about RocketMQ', 'offset undo', 'notSupported', 'request type 1 not supported', /With RocketMQ/],
    ['about RocketMQ', 'offset undo', 'notFound', 'there is no offset change 99', undefined],
    ['about ACL 2.0', 'acl list', 'refused', 'null', /require ACL 2\.0/],
    ['about ACL 2.0', 'acl grant', 'refused', 'the change is recorded, but not confirmed by b', undefined],
    ['about ACL 2.0', 'acl list', 'noPermission', 'password can not be blank', undefined],
  ]
  for (const [what, words, code, message, hint] of cases)
    it(`${what} is ${hint ? '' : 'not '}printed for "${message}"`, () => {
      const text = textOf(words, code, message)
      if (hint) assert.match(text, hint)
      else assert.equal(text, message)
    })

  it('names TLS only if the server has never responded', () => {
    const lost = 'the connection to 127.0.0.1:10911 was lost'
    assert.doesNotMatch(textOf('queue move', 'connectionLost', lost), /TLS/)
    assert.match(textOf('queue move', 'connectionLost', `${lost} before its first response`), /TLS/)
  })

  it('replaces the text of RocketMQ for a missing topic', () => {
    assert.match(
      textOf('group mode', 'topicNotExist', 'topic[nosuch] not exist'),
      /^Topic nosuch does not exist\.\n {2}ternmq topic list/,
    )
  })
})
