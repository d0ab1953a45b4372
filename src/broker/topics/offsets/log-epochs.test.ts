import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isAfterLoss, type LogEpoch, LogEpochs } from './log-epochs.ts'

describe('LogEpochs', () => {
  let nowMs = 1_795_000_000_000
  const clock = { nowMs: () => nowMs }

  it('begins one epoch per minute for a client that keeps naming a higher one', () => {
    const epochs = new LogEpochs(clock)
    epochs.begin(0, 'start')
    for (let seconds = 0; seconds < 180; seconds++) {
      nowMs += 1000
      epochs.beginAbove(epochs.last + 1, seconds)
    }
    assert.equal(epochs.list.length, 1 + 3)
  })

  it('keeps losses in a full list, and does not send readers of dropped epochs back', () => {
    const epochs = new LogEpochs(clock)
    epochs.begin(0, 'start')
    epochs.begin(10, 'loss')
    epochs.begin(20, 'restore')
    epochs.begin(30, 'start')
    const [first, dropped] = [epochs.numberAt(5), epochs.numberAt(35)]
    const series = (length: number, start: number, cause: LogEpoch['cause']): LogEpoch[] =>
      Array.from({ length }, (_, at) => ({ number: epochs.last + 1 + at, start: start + at, cause }))
    epochs.table.set('epochs', [...epochs.list, ...series(496, 40, 'conflict')])
    for (let count = 0; count < 5; count++) epochs.begin(600, 'conflict')
    assert.deepEqual([epochs.list.length, epochs.list.filter(isAfterLoss).length], [500, 2])
    assert.equal(epochs.lastCommonEpoch(first).next?.start, 10)
    assert.ok((epochs.lastCommonEpoch(dropped).next?.start ?? 0) >= 40)
    assert.ok(epochs.numberAt(35) >= dropped)

    epochs.table.set('epochs', series(500, 1000, 'loss'))
    epochs.begin(2000, 'start')
    assert.deepEqual([epochs.list.length, epochs.list[0]?.start], [500, 1001])
  })
})
