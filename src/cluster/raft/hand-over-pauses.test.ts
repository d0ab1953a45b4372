import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Timing } from '../../replication/raft/timing.ts'
import { HandOverBackoff } from './hand-over-pauses.ts'

it('the pause between hand-overs doubles for one reason only, and is short again after a calm', () => {
  const pauses = new HandOverBackoff(new Timing())
  let nowMs = 0
  const secondsUntil = (reason: string | undefined): number => {
    const fromMs = nowMs
    while (!pauses.allows(reason, nowMs + 1)) nowMs += 1000
    pauses.recordHandOver(reason, nowMs)
    return (nowMs - fromMs) / 1000
  }
  assert.deepEqual(Array(9).fill('slow').map(secondsUntil), [0, 5, 10, 20, 40, 80, 160, 320, 320])
  assert.deepEqual(['other', undefined, undefined, undefined].map(secondsUntil), [5, 5, 5, 5])
  nowMs += 601_000
  assert.deepEqual(['slow', 'slow'].map(secondsUntil), [0, 5])
})
