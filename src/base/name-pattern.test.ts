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
      assert.deepEqual([pattern.search(found), pattern.search(other)], [true, false])
    }
  })

  it('refuses bad syntax, and syntax that PCRE reads differently', () => {
    for (const source of ['(', '*', 'a++', '\\Aa\\z', '[[:alpha:]]', '[]a]', 'a'.repeat(9000)])
      assert.throws(() => new NamePattern(source), { kind: 'invalidParameter' }, source)
  })

  it('decides names for which backtracking would take exponential or polynomial time', () => {
    for (const source of [
      '^(a+)+$',
      '(?i)^([A-Z]+\\.?)+$',
      `^${'a*'.repeat(12)}$`,
      `^${'(a|\\w)'.repeat(60)}$`,
    ]) {
      const pattern = new NamePattern(source)
      const results = [`${'a'.repeat(200)}!`, 'a'.repeat(60)].map((name) => pattern.search(name))
      assert.deepEqual(results, [false, true], source)
    }
    assert.equal(new NamePattern('^(a+)+$|!').search(`${'a'.repeat(200)}!`), true)
  })

  it('ends a slow search with lookaround or a back reference, and still decides other names', () => {
    for (const source of ['^(?!b)(a+)+$', '^(a+)+\\1$']) {
      const pattern = new NamePattern(source)
      const results = [`${'a'.repeat(200)}!`, 'aa', 'b'].map((name) => pattern.search(name))
      assert.deepEqual(results, [undefined, true, false], source)
    }
  })

  it("has JavaScript's results where RE2 has others", () => {
    const atoms =
      String.raw`. \s \S \w \W \b \B [^a] [\b] [\d-x] [[:^alpha:]] \x{41} \xb5 \u0041 \cA \0 \12 \C [\pL] [\Q.\E]
      a{01} a{1,02} a{,2} k s ß µ K 😀? [一-ｚ] \/ \- (?<n>a) (?<!a). \u{2} (?:a|) $ ^`.split(/\s+/)
    const names = [
      ...'aAkKsSxCpLQ8-./] \t\n\r\v\b\0\x01\xa0\u2028\ufeffſKẞμ订😀',
      '',
      'a{01}',
      'a{,2}',
      'aa',
      'a]',
    ]
    for (const atom of atoms)
      for (const flags of ['', 'i']) {
        const body = `^(${atom})+$`
        const [pattern, expected] = [new NamePattern(flags ? `(?i)${body}` : body), new RegExp(body, flags)]
        for (const name of names)
          assert.equal(pattern.search(name), expected.test(name), `${pattern.source} ${JSON.stringify(name)}`)
      }
  })
})
