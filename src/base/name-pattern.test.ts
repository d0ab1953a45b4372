import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NamePattern } from './name-pattern.ts'

describe('NamePattern', () => {
  it('searches anywhere, with lookaheads, repeated groups and (?i)', () => {
    for (const [source, found, other] of [
      ['^(?!amq\\.).*', 'orders', 'amq.gen-1'],
      ['der', 'orders', 'DER'],
      ['(?i)^der', 'DER', 'orders'],
      ['^(\\w+\\.)+dead$', 'a.b.dead', 'dead'],
      ['^[(|*]\\\\A$', '|\\A', 'A'],
    ] as const) {
      const pattern = new NamePattern(source)
      assert.deepEqual([pattern.test(found), pattern.test(other), pattern.isTooSlow], [true, false, false])
    }
  })

  it('refuses bad syntax, and syntax that PCRE reads differently', () => {
    for (const source of ['(', '*', 'a++', '\\Aa\\z', '[[:alpha:]]', '[]a]', 'a'.repeat(9000)])
      assert.throws(() => new NamePattern(source), { kind: 'invalidParameter' }, source)
  })

  it('ends exponential and polynomial searches [sweep]', () => {
    for (const source of ['^(a+)+$', `^${'a*'.repeat(12)}$`, `^${'(a|\\w)'.repeat(60)}$`]) {
      const pattern = new NamePattern(source)
      assert.deepEqual([pattern.test(`${'a'.repeat(200)}!`), pattern.isTooSlow], [false, true], source)
    }
  })
})
