import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { parseUserJson } from './json.ts'
import { LineIndex } from './text.ts'

function read(text: string): unknown {
  return parseUserJson(text, (problem, at) => new Error(`${new LineIndex(text).of(at)} ${problem}`))
}

describe('writtenJson', () => {
  it('names the place of usual mistakes, and quotes nothing', () => {
    for (const [text, message] of [
      ['{"a": [\n "secret",\n]}', /^2:10 .*remove the comma/],
      ['{"a": 1,\n}', /^1:8 .*remove the comma/],
      ['{"a": 1\n "secret": 2}', /^2:2 /],
      ['{\n"a": secret}', /^2:6 /],
      ['{\n"a": \'secret\'}', /^2:6 /],
      ['{\n"a": "C:\\secret"}', /^2:6 /],
      ['{\n"a": "secret,\n"b": 1}', /^2:6 /],
      ['{\n"a" 1}', /^2:5 /],
      ['{\n1: 1}', /^2:1 /],
      ['[\n// secret\n]', /^2:1 /],
      ['[{\n]}', /^2:1 /],
      ['{}\n{}', /^2:1 /],
      ['{"a":\n[1]\n\n', /^2:4 .*ends too early/],
      ['', /^1:1 .*ends too early/],
    ] as const) {
      assert.throws(() => read(text), { message }, text)
      assert.throws(() => read(text), { message: /^(?!.*secret)/ })
    }
  })

  it('names a line also for a string with millions of escapes', () => {
    assert.throws(() => read(`[\n"${'\\n'.repeat(12_000_000)}",]`), { message: /^2:\d+ invalid JSON/ })
  })

  it('finds the line of a wrong token in any JSON', () => {
    const wrong = fc.constantFrom('x', "'", '/', '\u00a0', ',,', '::')
    const property = fc.property(
      fc.jsonValue({ stringUnit: 'binary' }),
      fc.nat(),
      wrong,
      (value, place, token) => {
        const lines = JSON.stringify(value, undefined, 1).split('\n')
        assert.deepEqual(read(lines.join('\n')), JSON.parse(lines.join('')))
        const at = place % (lines.length + 1)
        lines.splice(at, 0, token)
        assert.throws(() => read(lines.join('\n')), { message: new RegExp(`^${at + 1}:[12] invalid JSON`) })
      },
    )
    fc.assert(property, { seed: 1, numRuns: 500 })
  })
})
