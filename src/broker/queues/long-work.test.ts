import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { forEachInSteps } from '../../base/steps.ts'
import { largestChange, QueuesFixture, TestReceiver } from '../test-kit/test-queues.ts'

const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index))

describe('slow steps of a queue', () => {
  for (const method of ['subscribe', 'watch'] as const)
    it(`end the turn by their time, with a selector in ${method}`, async () => {
      const fixture = new QueuesFixture()
      const { clock } = fixture.test
      fixture.publish('q', numbers(500))
      await fixture.stored()
      let looks = 0
      const accepts = (): boolean => {
        clock.pass(0.25)
        return ++looks === 500
      }
      const receiver = Object.assign(new TestReceiver(), { credit: 1, accepts })
      const largest = largestChange(clock, () => looks)
      fixture.engine[method](fixture.queue('q'), receiver)
      await clock.advanceUntil(() => receiver.got.length > 0, 1000)
      assert.deepEqual(receiver.bodies, ['499'])
      assert.ok(largest() <= 48, `${largest()} in one turn`)
    })

  it('end the turn by their time, with dead letters of many queues', async () => {
    const fixture = new QueuesFixture()
    const { clock } = fixture.test
    const { owner, totals } = fixture.engine
    fixture.engine.owner = {
      ...owner,
      deadLetter: (...death) => {
        clock.pass(0.25)
        return owner.deadLetter(...death)
      },
    }
    for (const name of numbers(200)) {
      fixture.queue(name, { ttlMs: 100, hasDeadLetters: true })
      fixture.publish(name, 'ab')
    }
    const largest = largestChange(clock, () => totals.deaths.expired)
    await clock.advanceUntil(() => totals.deaths.expired === 400, 1000)
    assert.equal((await fixture.bodies('dead')).length, 400)
    assert.ok(largest() <= 48, `${largest()} in one turn`)
  })
})

describe('QueueEngine.inSlices', () => {
  async function holding() {
    const fixture = new QueuesFixture({ commitLogFileBytes: 2 ** 22 })
    fixture.queue('q', { countsReturns: true })
    fixture.publish('q', numbers(10_000))
    const receiver = await fixture.consume('q')
    await fixture.pass(1000)
    receiver.subscription?.cancel()
    return { fixture, held: receiver.got.map(({ delivery }) => delivery) }
  }

  it('is completed by a stop', async () => {
    const { fixture, held } = await holding()
    assert.ok(fixture.engine.runInSlices(forEachInSteps(held.slice(1), (delivery) => delivery.ack())))
    fixture.engine.stop()
    await fixture.restart('stop')
    assert.deepEqual(await fixture.bodies('q'), ['0'])
  })

  it('pauses only the given queues, and outlasts their deletion', async () => {
    const { fixture, held } = await holding()
    const [paused, other] = [await fixture.consume('q'), await fixture.consume('other')]
    const queue = fixture.queue('q')
    function* returning() {
      held[1]?.release(true)
      fixture.publish('other', 'a')
      for (let left = 5000; left > 0; left--) yield
      assert.deepEqual([paused.bodies, other.bodies], [[], ['a']])
      fixture.engine.delete(queue)
      held[0]?.release(true)
    }
    const work = fixture.engine.runInSlices(returning(), [queue])
    await fixture.test.clock.advanceUntilSettled(Promise.resolve(work), 1000)
    assert.deepEqual([paused.bodies, paused.isCancelled], [[], true])
  })

  it('leaves the counts of held messages to a purge of those that have returned', async () => {
    const { fixture, held } = await holding()
    for (const delivery of held) delivery.release(true)
    await fixture.consume('q', 2)
    assert.equal(fixture.engine.purge(fixture.queue('q')), 9998)
    assert.deepEqual([...(fixture.queue('q').listAt(0).returns?.values() ?? [])], [1, 1])
  })
})
