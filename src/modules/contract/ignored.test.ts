import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { IgnoredRequestLog } from './ignored.ts'

function logged() {
  const lines: object[] = []
  return { lines, ignored: new IgnoredRequestLog({ ...SILENT_LOG, warn: (fields) => lines.push(fields) }) }
}

test('each kind of ignored request is logged once, with its first client', () => {
  const { ignored, lines } = logged()
  for (const peer of ['first', 'second']) for (const request of ['a', 'b']) ignored.logOnce(request, { peer })
  assert.deepEqual(lines, [
    { peer: 'first', request: 'a' },
    { peer: 'first', request: 'b' },
  ])
})

test('a client that invents names fills neither the log nor the memory', () => {
  const { ignored, lines } = logged()
  for (let index = 0; index < 10_000; index++) ignored.logOnce(`${index}`.padEnd(1000, 'x'))
  assert.equal(lines.length, 257)
  assert.ok(JSON.stringify(lines).length < 256 * 200)
})
