import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { shellWord } from '../../base/written/shell-word.ts'
import { apiVerbs, verbs } from '../../server/offers.ts'
import { offerNamed } from '../../server/test-kit/test-requests.ts'
import { type Call, callOf, commandOf } from './call.ts'
import { ADDRESS_OPTIONS } from './known-addresses.ts'

function call(words: string, options: Readonly<Record<string, unknown>>): Call {
  const offer = offerNamed(words)
  assert(offer, words)
  return callOf(offer, options)
}

describe('the offered verbs', () => {
  it('all exist', () => {
    assert.equal(new Set(apiVerbs.map(({ words }) => words)).size, verbs.filter(({ api }) => api).length)
    for (const { api, mcp, name } of verbs) assert.ok(api || !mcp, `${name} is a tool, but has no api`)
  })

  it('have no option with a file, and none with an address that is not checked', () => {
    const wrong = apiVerbs.flatMap(({ options, words }) =>
      Object.entries(options)
        .filter(
          ([name, { about, form }]) =>
            /file|folder|dir|path/.test(form) || (/host:port/.test(about) && !ADDRESS_OPTIONS.includes(name)),
        )
        .map(([name]) => `${words} ${name}`),
    )
    // their addresses are only compared with the registered ones
    const changes = ['create-user', 'update-user', 'delete-user', 'grant', 'change', 'revoke']
    assert.deepEqual(wrong, [...changes.map((name) => `acl ${name} expect`), 'doctor expect'])
  })
})

describe('callOf', () => {
  it('refuses options that are unknown, left out of the offer, missing or invalid', () => {
    for (const [words, options, message] of [
      ['topic list', { nope: 1 }, /has no option "nope"/],
      ['topic list', JSON.parse('{"__proto__":1}'), /has no option/],
      ['topic list', { preview: true }, /has no option/],
      ['message send', { topic: 't', file: 'messages.txt' }, /has no option "file"/],
      ['doctor', { readOnly: false }, /has no option/],
      ['topic create', { topic: null }, /Missing topic/],
      ['topic create', { topic: ['t'] }, /must be a string/],
      ['topic create', { topic: 't', queues: 1.5 }, /queues must be/],
      ['topic create', { topic: 't', preview: 'maybe' }, /preview must be/],
    ] as const)
      assert.throws(() => call(words, options), { kind: 'invalidParameter', message })
  })

  it('distinguishes changes from previews and reads', () => {
    const reset = { group: 'g', topic: 't', to: 'now' }
    for (const [words, options, isChange, isPreview] of [
      ['offset reset', reset, true, false],
      ['offset reset', { ...reset, preview: true }, false, true],
      ['dlq redrive', { group: 'g', dryRun: true }, false, true],
      ['dlq redrive', { group: 'g', preview: false }, true, false],
      ['group readable', { group: 'g', topic: 't' }, false, false],
      ['group readable', { group: 'g', topic: 't', readable: false }, true, false],
    ] as const) {
      const made = call(words, options)
      assert.deepEqual([made.isChange, made.isPreview], [isChange, isPreview], JSON.stringify(options))
    }
  })

  it('lets a preview win over dryRun: false, and keeps doctor from sending', () => {
    assert.equal(call('dlq redrive', { group: 'g', preview: true, dryRun: false }).input.dryRun, true)
    assert.equal(call('doctor', {}).input.readOnly, true)
  })
})

describe('commandOf', () => {
  it('has no secret, and keeps values from being read as flags', () => {
    assert.equal(
      commandOf(call('acl create-user', { username: 'a b', password: 'secret' })),
      "ternmq acl create-user 'a b' --password-file -",
    )
    assert.equal(
      commandOf(call('message send', { topic: 't', body: '--help', tag: '-x' })),
      'ternmq message send --tag=-x -- t --help',
    )
  })

  it('quotes words for a shell', { skip: process.platform === 'win32' }, () => {
    const words = ['', 'a b', "it's", '$HOME', '`id`', 'a\\', '*', '~', 'a;b', '订单']
    const printed = execFileSync('sh', ['-c', `printf '%s|' ${words.map(shellWord).join(' ')}`])
    assert.equal(printed.toString(), `${words.join('|')}|`)
  })

  it('writes control characters as escapes that a shell reads', {
    skip: process.platform === 'win32',
  }, () => {
    const words = ['one\ntwo\n', "\tit's \\n!\r", '\u001b[2J1', '订\u202e单\u009b7']
    const line = words.map(shellWord).join(' ')
    assert.doesNotMatch(line, /[\p{Cc}\p{Cf}]/u)
    assert.equal(execFileSync('bash', ['-c', `printf '%s|' ${line}`]).toString(), `${words.join('|')}|`)
  })
})

describe('a call, unlike a command in a terminal,', () => {
  it('requires some options, and its errors do not mention files', () => {
    assert.throws(() => call('message send', { topic: 't' }), /Missing body: body of the message\.$/)
    assert.equal(offerNamed('message get')?.options.id?.isRequired, true)
  })

  it('does not repeat the value of a secret setting', () => {
    const commandFor = (name: string): string =>
      commandOf(call('broker set', { name, value: 'confidential' }))
    const secrets = ['haSecret', 'initAuthenticationUser', 'innerClientAuthenticationCredentials']
    for (const name of [...secrets, 'tlsServerKeyPassword', 'tls.client.keyPassword'])
      assert.doesNotMatch(commandFor(name), /confidential/)
    assert.match(commandFor('superUsersReadSecrets'), /confidential/)
  })
})
