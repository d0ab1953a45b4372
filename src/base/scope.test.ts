import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from './host/simulated/virtual-clock.ts'
import { Scope } from './scope.ts'

function open() {
  const clock = new VirtualClock(0)
  return { clock, scope: new Scope(clock) }
}

describe('Scope', () => {
  it('pauses between the end of one run and the next, until it closes', async () => {
    const { clock, scope } = open()
    const begins: number[] = []
    scope.every(10, () => {
      begins.push(clock.nowMs())
      return scope.sleep(25)
    })
    await clock.advance(90)
    scope.close()
    await clock.advance(100)
    assert.deepEqual(begins, [10, 45, 80])
  })

  it('ends timers, sleeps and steps when it closes, and starts no new ones', async () => {
    const { clock, scope } = open()
    function* endless() {
      for (;;) yield
    }
    const runner = scope.runner()
    const waits = [scope.sleep(1000)]
    scope.after(1000, assert.fail)
    scope.close()
    scope.every(1000, assert.fail)
    await Promise.all([...waits, scope.sleep(1000)])
    for (const each of [runner, scope.runner()])
      await assert.rejects(each.run(endless()), { kind: 'shuttingDown' })
    assert.equal(clock.timerCount, 0)
  })

  it('ends a sleep with the outcome of another promise, and frees its timer', async () => {
    const { clock, scope } = open()
    await scope.sleep(1000, Promise.resolve())
    await assert.rejects(scope.sleep(1000, Promise.reject(new Error('failed'))), /failed/)
    assert.equal(clock.timerCount, 0)
  })
})
