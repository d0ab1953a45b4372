import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../../base/errors.ts'
import { randomBelow } from '../../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { JavaNumber, type JmsValue } from './jms-value.ts'
import { compileSelector } from './selector.ts'

const PROPERTIES = {
  n: new JavaNumber('int', 7),
  f: new JavaNumber('float', Math.fround(0.1)),
  big: 2n ** 62n + 1n,
  d: 2.5,
  s: "it's_7",
  t: '7',
  b: true,
  'a-é': '😀',
}

function matches(text: string, properties: Record<string, JmsValue> = PROPERTIES) {
  return compileSelector(text)({
    isPersistent: true,
    priority: 4,
    timestampMs: 5,
    type: 'x',
    properties: new Map(Object.entries(properties)),
  })
}

const CASES = {
  true: [
    ...[
      'n = 7.0 and n = 07 AND n = 0x7L',
      '1 + n * 2 = 15',
      'n / 2 = 3',
      'n / 2. = 3.5',
      'n - 1 - 1 = 5',
      '-n % 4 = -3',
      'f = 0.1f',
    ],
    ...[
      'big > 4611686018427387904',
      'big > -9223372036854775808',
      'd BETWEEN 2 AND 25e-1 AND b',
      'n NOT BETWEEN 8 AND 9',
      'NOT n = 8',
    ],
    ...[
      "s LIKE '%''_!_7' ESCAPE '!'",
      `"a-é" LIKE '_'`,
      "t IN ('6', '7')",
      'x IS NULL',
      'x = 1 OR b = TRUE',
      'b OR b AND FALSE /* c */',
    ],
    "JMSPriority = 4 AND JMSTimestamp = 5 AND JMSType = 'x' AND JMSDeliveryMode = 'PERSISTENT' AND JMSCorrelationID IS NULL",
  ],
  false: [
    't = 7',
    't <> 7',
    "n = '7'",
    "n LIKE '7'",
    's > t',
    "s LIKE 'it.*'",
    "t NOT IN ('7')",
    'x = 1 AND FALSE',
    'N IS NOT NULL',
  ],
  unknown: [
    'x = 1',
    'x <> x',
    'x',
    'x + 1 > 0',
    'n / 0 = 0',
    "x NOT IN ('a')",
    "x NOT LIKE 'a'",
    'x BETWEEN 1 AND 2',
    'x OR FALSE',
  ],
}

describe('a JMS selector', () => {
  it('has three truth values, and converts no text', () => {
    for (const [result, texts] of Object.entries(CASES))
      for (const text of texts)
        assert.deepEqual(
          [matches(text), matches(`NOT (${text})`)],
          [result === 'true', result === 'false'],
          text,
        )
  })

  it('is refused with the place of its fault', () => {
    const faults = [
      'n =',
      'n = 1)',
      'n != 1',
      "s = 'a",
      '1 + 1',
      "s > 'a'",
      'n IN (1)',
      "s LIKE 'a' ESCAPE ''",
      'n = NULL',
      'n = 09',
      'b /*',
    ]
    for (const text of [
      ...faults,
      `n = ${'9'.repeat(20)}`,
      '('.repeat(5000),
      'NOT '.repeat(5000),
      '- '.repeat(5000),
    ])
      assert.throws(
        () => compileSelector(text),
        { kind: 'subscriptionParseFailed', message: /line 1, column \d+/ },
        text,
      )
  })

  it('refuses the headers that it cannot read', () => {
    assert.throws(() => compileSelector('JMSExpiration = 0'), /cannot use JMSExpiration/)
  })

  it('reads a message without redeliveries as a first delivery', () => {
    assert.ok(matches('NOT JMSRedelivered AND JMSXDeliveryCount = 1', { JMSXDeliveryCount: 5n }))
  })

  it('matches LIKE as a regular expression does', () => {
    const random = new SeededRandom(1)
    const draw = (letters: string) =>
      Array.from({ length: randomBelow(random, 6) }, () => letters[randomBelow(random, letters.length)]).join(
        '',
      )
    for (let round = 0; round < 2000; round++) {
      const [pattern, s] = [draw('ab%_'), draw('ab\n')]
      const expected = new RegExp(`^${pattern.replaceAll('_', '.').replaceAll('%', '.*')}$`, 's').test(s)
      assert.equal(matches(`s LIKE '${pattern}'`, { s }), expected, `${pattern} ${s}`)
    }
  })

  it('either refuses or evaluates any change of a valid text', () => {
    const random = new SeededRandom(2)
    const texts = Object.values(CASES).flat()
    const draw = () => texts[randomBelow(random, texts.length)] ?? ''
    let valid = 0
    for (let round = 0; round < 3000; round++) {
      const text = draw().slice(0, randomBelow(random, 20)) + draw().slice(randomBelow(random, 12))
      try {
        matches(text)
        valid++
      } catch (error) {
        assert.ok(error instanceof MqError && error.kind === 'subscriptionParseFailed', `${text}: ${error}`)
      }
    }
    assert.ok(valid > 100)
  })
})
