import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { processStartIn } from './process-table.ts'

function statOf(state: string, threadCount: number): string {
  return `3616 (a) Z (b) ${state} 1 3616 3616 0 -1 4194304 9 0 0 0 21 4 0 0 20 0 ${threadCount} 0 77120 0 0\n`
}

describe('the start time of a process', () => {
  it('is found whatever the name of its program is', () => {
    assert.equal(processStartIn(statOf('S', 11)), '77120')
    assert.equal(processStartIn(''), undefined)
  })

  it('counts until its last thread has ended', () => {
    assert.equal(processStartIn(statOf('Z', 2)), '77120')
    assert.equal(processStartIn(statOf('Z', 1)), 'dead')
    assert.equal(processStartIn(statOf('X', 0)), 'dead')
  })
})
