import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RateLimitedLog } from './rate-limited-log.ts'

describe('SparseLog', () => {
  it('writes each text once per second, with the number of events', () => {
    const lines: object[] = []
    const write = (fields: object, text: string): void => void lines.push({ ...fields, text })
    let nowMs = 0
    const log = new RateLimitedLog(
      { debug: write, info: write, warn: write, error: write },
      { monoMs: () => nowMs },
    )
    for (; nowMs <= 1000; nowMs++) log.warn({ nowMs }, 'one')
    log.info({}, 'other')
    assert.deepEqual(lines, [
      { nowMs: 0, count: 1, text: 'one' },
      { nowMs: 1000, count: 1000, text: 'one' },
      { count: 1, text: 'other' },
    ])
  })
})
