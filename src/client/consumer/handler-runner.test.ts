import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { Instruments } from '../instrumentation/instrumentation.ts'
import type { HandledMessage } from '../message/handler-context.ts'
import { messagesAt } from '../test-kit/test-messages.ts'
import { HandlerRunner } from './handler-runner.ts'

describe('HandlerRunner', () => {
  it('leaves no timer after stop, even if handlers have timed out before', async () => {
    const clock = new VirtualClock(0)
    const items: HandledMessage[] = messagesAt(0).map((message) => ({ message, failures: 0 }))
    const failed: unknown[] = []
    const runner = new HandlerRunner<HandledMessage>(
      {
        clock,
        handler: () => new Promise(() => undefined),
        instruments: new Instruments(clock, []),
        replies: { reply: () => Promise.reject(new Error('unexpected reply')) },
        source: { take: () => items.shift() },
        settler: { succeed: () => undefined, fail: async (_item, error) => void failed.push(error) },
      },
      { group: 'g', concurrency: 2, handlerTimeoutMs: 3000 },
    )
    runner.pump()
    await clock.advance(1000)
    // one handler starts in the meantime, and one as soon as the first has timed out
    items.push(...messagesAt(1, 2).map((message) => ({ message, failures: 0 })))
    runner.pump()
    await clock.advance(2500)
    assert.equal(failed.length, 1)
    assert.equal(runner.runningCount, 2)
    await clock.advanceUntilSettled(runner.stop(100), 1000)
    assert.equal(clock.timerCount, 0)
  })
})
