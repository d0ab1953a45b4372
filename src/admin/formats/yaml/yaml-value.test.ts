import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readYaml, type YamlValue } from './yaml-value.ts'

const read = (text: string | Buffer): YamlValue =>
  readYaml({ path: 'f.yaml', content: Buffer.from(text), kind: 'badSetting' })
const of = (text: string): YamlValue => read(`a: ${text}`).fields(['a']).a

describe('a value in a YAML file', () => {
  it('stays as it is written, also as a key', () => {
    for (const text of ['0123', '007', '1.10', '12e5', '0x10', 'True', 'no', '12345678901234567890']) {
      assert.equal(of(text).text(), text)
      assert.deepEqual([...read(`${text}: 1`).table().keys()], [text])
    }
    assert.equal(of('"null"').text(), 'null')
    for (const text of ['', '~', 'null']) assert.equal(of(text).given, undefined)
  })

  it('is a boolean or a number where one is required', () => {
    for (const text of ['true', 'True', 'TRUE', 'yes', 'On', '"true"']) assert.equal(of(text).flag(), true)
    for (const text of ['false', 'FALSE', 'no', 'OFF']) assert.equal(of(text).flag(), false)
    assert.throws(() => of('1').flag(), { message: 'f.yaml:1:1: a must be true or false' })
    for (const text of ['16', '016', '"16"', '0x10', '1.6e1'])
      assert.equal(of(text).integer({ min: 0, max: 16 }), 16)
    for (const text of ['17', '1.5', '[1]'])
      assert.throws(() => of(text).integer({ min: 0, max: 16 }), /from 0 to 16/)
  })

  it('can come from an alias or a merged table', () => {
    assert.deepEqual(read('a: &x {b: 1, c: 2}\nd: {<<: *x, c: 3}\ne: *x').toPlainValue(), {
      a: { b: '1', c: '2' },
      d: { b: '1', c: '3' },
      e: { b: '1', c: '2' },
    })
  })

  it('can be JSON with tabs', () => {
    assert.deepEqual(read('[\n\t{\n\t\t"a":1,\n\t\t"b":[true,null]\n\t}\n]').toPlainValue(), [
      { a: '1', b: ['true', null] },
    ])
  })

  it('is refused with the nearest key if its own is unknown', () => {
    const keys = ['topicPerms', 'groupPerms']
    for (const key of ['topicPerm', 'topicperms', 'topic_perms', 'topciPerms'])
      assert.throws(() => read(`\n${key}: x`).fields(keys), {
        message: `f.yaml:2:1: ${key} is unknown. Did you mean topicPerms?`,
      })
    assert.throws(() => read('other: x').fields(keys), /Known are topicPerms, groupPerms/)
  })

  it('must be UTF-8, unlike a comment', () => {
    assert.deepEqual(read(Buffer.from('# Größe\na: 1', 'latin1')).toPlainValue(), { a: '1' })
    for (const text of ['a: Größe', 'Größe: 1'])
      assert.throws(() => read(Buffer.from(text, 'latin1')).toPlainValue(), /f\.yaml:1:1: .* not UTF-8/)
  })

  const levels = Array.from({ length: 12 }, (_, n) => `a${n + 1}: &a${n + 1} [${`*a${n},`.repeat(9)}]`)
  const mistakes: [string, string, RegExp][] = [
    ['a tab', 'a:\n\tb: hidden', /:2:1: .* Use spaces/],
    ['a star alone', 'a: *\nb: hidden', /:1:4: .* in quotes/],
    ['a secret with *', 'a: *hidden', /:1:4: .* in quotes/],
    ['a secret with &', 'a: &hidden hidden', /:1:\d+: .* in quotes/],
    ['a missing space in braces', 'a: {b:hidden}', /:1:5: .* a space after it/],
    ['a secret with a comma', 'a: {b: c,hidden}', /:1:10: .* in quotes/],
    ['a secret with !', 'a: !hidden', /:1:\d+: .* in quotes/],
    ['a secret with @', 'a: @hidden', /:1:4: .* in quotes/],
    ['a backslash', 'a: "\\hidden"', /:1:5: .* backslash/],
    ['a missing space', 'a: 1\nb:hidden\nc: 2', /:2:1: .* colon/],
    ['a repeated key', 'a: 1\na: hidden', /:2:1: a is given twice/],
    ['a placeholder', 'a: {{ hidden }}', /:1:5: a key must be a name/],
    ['a second document', 'a: 1\n---\nb: hidden', /:2:1: .* Remove the ---/],
    ['a value that contains itself', 'a: &x [*x]', /:1:8: /],
    ['deep nesting', `${'['.repeat(50)}${']'.repeat(50)}`, /nested too deeply/],
    ['very deep nesting', `${'['.repeat(20_000)}${']'.repeat(20_000)}`, /nested too deeply/],
    ['aliases that multiply', ['a0: &a0 x', ...levels].join('\n'), /too many values/],
  ]
  for (const [name, text, message] of mistakes)
    it(`is refused with its place and without its text: ${name}`, () => {
      assert.throws(
        () => read(text).toPlainValue(),
        (error: Error) => {
          assert.match(error.message, message)
          assert.doesNotMatch(error.message, /hidden/)
          return error.message.startsWith('f.yaml:')
        },
      )
    })
})
