import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { QueuesFixture } from '../test-kit/test-queues.ts'
import { NO_ID } from './model/id-ranges.ts'

function readyIds(f: QueuesFixture): number[] {
  const ids: number[] = []
  const next = (from: number): number => f.engine.nextReadyId(f.queue('q'), from)
  for (let id = next(0); id !== NO_ID; id = next(id + 1)) ids.push(id)
  return ids
}

describe('the removal of a ready message', () => {
  it('leaves the others in order and unflagged', async () => {
    const f = new QueuesFixture()
    f.publish('q', 'abcde')
    await f.stored()
    for (const id of [3, 1, 1]) f.engine.removeReady(f.queue('q'), { id, bodyBytes: 1 })
    const { ready, readyBytes } = f.engine.statusOf(f.queue('q'))
    assert.deepEqual([ready, readyBytes], [3, 3])
    await f.restart('stop')
    assert.deepEqual((await f.consume('q')).bodies, ['a', 'c', 'e'])
  })

  it('agrees with a model, beside consumers, priorities and restarts [sweep]', async () => {
    for (let seed = 1; seed <= 30; seed++) {
      const [f, random, kept] = [new QueuesFixture(), new SeededRandom(seed), new Set<number>()]
      const pick = (count: number): number => random.bytes(4).readUInt32BE() % count
      f.queue('q', { levelOf: (priority) => priority })
      for (let id = 0; id < 300; id++) {
        f.publish('q', [String(id)], { priority: pick(2) })
        kept.add(id)
        if (pick(6) === 0) await removeAndConsume(f, kept, pick)
      }
      await f.stored()
      assert.deepEqual(readyIds(f), [...kept], `seed ${seed}`)
      const { got } = await f.consume('q')
      await f.pass(100)
      assert.deepEqual(
        got.map(({ body }) => Number(body)).sort((one, other) => one - other),
        [...kept],
      )
    }
  })
})

/** @param kept the ids that the queue must have. They are also the bodies */
async function removeAndConsume(
  f: QueuesFixture,
  kept: Set<number>,
  pick: (count: number) => number,
): Promise<void> {
  await f.stored()
  const consumer = await f.consume('q', pick(4))
  for (const id of readyIds(f).filter(() => pick(8) === 0)) {
    f.engine.removeReady(f.queue('q'), { id, bodyBytes: String(id).length })
    assert(kept.delete(id))
  }
  consumer.grant(pick(3))
  await f.pass(1)
  consumer.subscription?.cancel()
  for (const { body, delivery } of consumer.got) {
    assert(kept.has(Number(body)))
    if (pick(2) === 0 && kept.delete(Number(body))) delivery.ack()
    else delivery.release(false)
  }
  await (pick(10) === 0 ? f.restart('stop') : f.pass(pick(2) * 1500))
}
