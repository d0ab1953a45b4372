import assert from 'node:assert/strict'
import { it } from 'node:test'
import { timeMs } from './option.ts'

it('timeMs refuses days that do not exist', () => {
  for (const text of ['2026-02-30', '2026-02-29T10:00:00Z', '2026-04-31#18:00:00:000', '2026-13-01'])
    assert.equal(timeMs(text, 0), Number.NaN, text)
  assert.equal(timeMs('2028-02-29', 0), new Date(2028, 1, 29).getTime())
  assert.equal(timeMs('2026-12-31T23:00:00Z', 0), Date.UTC(2026, 11, 31, 23))
})

it('timeMs reads dates and printed times as local, and ten digits as seconds', (t) => {
  const { TZ } = process.env
  t.after(() => (TZ === undefined ? delete process.env.TZ : Object.assign(process.env, { TZ })))
  process.env.TZ = 'Asia/Shanghai'
  assert.equal(timeMs('2026-12-19', 0), Date.UTC(2026, 11, 18, 16))
  for (const text of ['2026-12-18 21:58:23.237', '2026-12-18#21:58:23:237', '2026-12-18T13:58:23.237Z'])
    assert.equal(timeMs(text, 0), Date.UTC(2026, 11, 18, 13, 58, 23, 237), text)
  assert.equal(timeMs('2026-12-19 9:00 +01:00', 0), Date.UTC(2026, 11, 19, 8))
  for (const text of ['20261219', '20261219120000']) assert.equal(timeMs(text, 0), Number.NaN)
  for (const text of ['1797630000', '1797630000000']) assert.equal(timeMs(text, 0), 1_797_630_000_000)
})
