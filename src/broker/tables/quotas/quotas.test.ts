import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { parseQuotaRules } from './quota-rules.ts'
import { type QuotaSubject, Quotas } from './quotas.ts'
import { TokenBucket } from './token-bucket.ts'

const one = (nowMs: number, bytes = 0) => ({ messages: 1, bytes, nowMs })

describe('TokenBucket', () => {
  it('lets the configured amount pass per second, over any time and in any portions', () => {
    const portions = fc.array(
      fc.record({ count: fc.integer({ min: 1, max: 50 }), pauseMs: fc.integer({ min: 0, max: 2000 }) }),
      { minLength: 1, maxLength: 200 },
    )
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 1000 }), portions, (perSecond, all) => {
        const bucket = new TokenBucket(perSecond, 0)
        let [nowMs, passed, last] = [0, 0, 0]
        for (const { count, pauseMs } of all) {
          nowMs += pauseMs
          if (bucket.waitMs(nowMs) > 0) continue
          bucket.take(count)
          passed += count
          last = count
          // the bucket begins full, and the last portion may cause a debt
          assert.ok(passed - last <= perSecond * (1 + nowMs / 1000) + 1e-6)
        }
      }),
    )
  })

  it('returns exactly how long to wait', () => {
    const bucket = new TokenBucket(10, 0)
    bucket.take(25)
    const waitMs = bucket.waitMs(0)
    assert.equal(waitMs, 1600)
    assert.ok(bucket.waitMs(waitMs - 1) > 0)
    assert.equal(bucket.waitMs(waitMs), 0)
  })
})

describe('Quotas', () => {
  it('apply the rule of a name, or the rule for all names', () => {
    const quotas = new Quotas()
    quotas.setRules('send topic:orders 2/s; send topic:* 1/s; send client:10.0.0.9 1/s')
    const may = (topic: string, client = '10.0.0.1'): boolean => {
      if (quotas.waitMs('send', { topic, client }, 0) > 0) return false
      quotas.charge('send', { topic, client }, one(0))
      return true
    }
    assert.deepEqual(
      ['orders', 'orders', 'orders'].map((topic) => may(topic)),
      [true, true, false],
    )
    assert.deepEqual(
      ['a', 'b', 'a'].map((topic) => may(topic)),
      [true, true, false],
    )
    assert.deepEqual(
      ['c', 'd'].map((topic) => may(topic, '10.0.0.9')),
      [true, false],
    )
    assert.equal(quotas.has('pull'), false)
  })

  it('limit bytes as well', () => {
    const quotas = new Quotas()
    quotas.setRules('send topic:t 1000/s 1KiB/s')
    quotas.charge('send', { topic: 't' }, one(0, 2048))
    assert.equal(quotas.waitMs('send', { topic: 't' }, 0), 1001)
    assert.equal(quotas.waitMs('send', { topic: 't' }, 1001), 0)
  })

  it('limit the number of names in memory', () => {
    const quotas = new Quotas()
    quotas.setRules('send topic:* 1/s')
    const before = process.cpuUsage()
    for (let i = 0; i < 50_000; i++) quotas.charge('send', { topic: `t${i}` }, one(0))
    assert.ok(process.cpuUsage(before).user < 5_000_000)
    // the quota of a recently used name is still enforced
    assert.ok(quotas.waitMs('send', { topic: 't49999' }, 0) > 0)
  })

  it('accept only the documented format', () => {
    assert.deepEqual(parseQuotaRules(' send topic:a  5/s 2MiB/s ;; pull group:* 10KiB/s;'), [
      { direction: 'send', kind: 'topic', name: 'a', messages: 5, bytes: 2 * 1024 ** 2 },
      { direction: 'pull', kind: 'group', name: '*', messages: Number.POSITIVE_INFINITY, bytes: 10_240 },
    ])
    for (const text of [
      'topic:a 5/s',
      'send topic:a',
      'send topic:a 0/s',
      'send topic:a 5/s 6/s',
      'send topic:a 1KiB/s 1B/s',
      'send topic:a 5/m',
      'send topic:a 1.5/s',
      'send topic:a -1/s',
      'send queue:a 5/s',
      'send topic:a 5/s; send topic:a 6/s',
      'send topic:a 5/s, send topic:b 6/s',
    ])
      assert.throws(() => parseQuotaRules(text), { kind: 'badSetting' }, text)
  })
})

describe('the rule for a name', () => {
  /** How many of 100 messages pass at once. */
  function passing(rules: string, subject: QuotaSubject): number {
    const quotas = new Quotas()
    quotas.setRules(rules)
    let count = 0
    for (; count < 100 && quotas.waitMs('send', subject, 0) === 0; count++)
      quotas.charge('send', subject, one(0))
    return count
  }

  it('may have the name of Kafka for a topic or group, and the lower limit of both spellings applies', () => {
    assert.equal(passing('send topic:a.b 5/s', { topic: 'a%b' }), 5)
    assert.equal(passing('send group:a.b:c 5/s', { group: 'a%b|3Ac' }), 5)
    assert.equal(passing('send topic:a.b 5/s; send topic:a%b 9/s', { topic: 'a%b' }), 5)
    assert.equal(passing('send client:10.0.0.1 5/s', { client: '10.0.0.1' }), 5)
    assert.equal(passing('send client:a.b 5/s', { client: 'a%b' }), 100)
  })

  it('is its own, or else that of the longest prefix', () => {
    const rules = 'send topic:* 9/s; send topic:a.* 7/s; send topic:a.b* 5/s; send topic:a.b 8/s'
    assert.deepEqual(
      ['a', 'a%c', 'a%bc', 'a%b'].map((topic) => passing(rules, { topic })),
      [9, 7, 5, 8],
    )
    assert.equal(passing(rules, { group: 'a%c' }), 100)
  })
})
