import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile } from '../../../base/atomic-file.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import { QUEUE_ENDS_FILE } from '../../../store/consume-queue/queue-ends.ts'
import { imageOf } from '../../../store/test-kit/test-crash.ts'
import { TestStore } from '../../../store/test-kit/test-store.ts'
import {
  ALL,
  COMPACT,
  type Damage,
  lossesOf,
  putSome,
  QUEUES,
  removal,
  restart,
  STOPS,
} from '../../test-kit/queue-losses.ts'
import { lastOfKeys, queueOf, type TestRecord, TestRetention } from '../../test-kit/test-retention.ts'
import { encodeSeal, RetainedQueue } from './retained-format.ts'

/** A broker whose last clean stop has saved the end of T, before all records of T expired. */
async function expired(): Promise<{ kept: TestRetention; sent: TestRecord[] }> {
  const first = new TestRetention()
  first.topic('T', COMPACT)
  const sent = putSome(first, 20)
  const kept = await restart(first, 'stop')
  await kept.expire()
  return { kept, sent }
}

/** Only the retained records show the end of a queue then. */
function withoutEnds(damage: Damage): Damage {
  return (disk) => {
    damage(disk)
    QUEUE_ENDS_FILE.deleteIn(disk, '/store')
  }
}

async function checkContinues(kept: TestRetention, sent: readonly TestRecord[]): Promise<void> {
  const added = putSome(kept, 3)
  assert.equal(added[0]?.offset, sent.length)
  assert.deepEqual(await kept.read('T'), [...sent, ...added])
  await kept.expire()
  assert.deepEqual(await (await restart(kept, 'kill')).read('T'), lastOfKeys([...sent, ...added]))
}

describe('a compacted topic keeps its records and its offsets', () => {
  const losses = {
    ...ALL,
    ...lossesOf('T'),
    ...lossesOf(RETAINED_TOPIC),
    ...lossesOf(RETAINED_TOPIC, RetainedQueue.SEALS),
  }
  for (const [what, damage] of Object.entries(losses))
    for (const stop of STOPS) {
      it(`without ${what} after a ${stop}, if its log files have expired`, async () => {
        const { kept, sent } = await expired()
        await checkContinues(await restart(kept, stop, withoutEnds(damage)), sent)
      })
    }

  for (const [what, damage] of Object.entries({ ...ALL, ...lossesOf('T') }))
    it(`without ${what}, if no stop has saved its end, and nobody reads it before its files expire`, async () => {
      const first = new TestRetention()
      first.topic('T', COMPACT)
      const sent = putSome(first, 20)
      const kept = await restart(await restart(first, 'kill'), 'stop', damage)
      await kept.expire()
      await checkContinues(kept, sent)
    })

  it('if its queue is replaced by an older copy', async () => {
    const { kept, sent } = await expired()
    const path = `${QUEUES}/T/0/${'0'.repeat(20)}`
    const older = readFile(kept.disk, path) ?? assert.fail()
    sent.push(...putSome(kept, 20))
    await kept.expire()
    const replace: Damage = (disk) => {
      const file = disk.openSync(path, 'write')
      file.writeSync([older], 0)
      file.closeSync()
    }
    await checkContinues(await restart(kept, 'kill', withoutEnds(replace)), sent)
  })

  for (const stop of STOPS)
    it(`if ternmq store rebuild has replaced an unreadable queue after a ${stop}`, async () => {
      const { kept, sent } = await expired()
      const { settings } = kept.broker.store
      if (stop === 'stop') await kept.test.close()
      else await kept.clock.advance(11_000)
      kept.disk.crash()
      const [disk, clock] = [imageOf(kept.disk, 'kill'), new VirtualClock(kept.clock.nowMs())]
      const file = disk.openSync(`${QUEUES}/T/0/${'0'.repeat(20)}`, 'write')
      file.truncateSync(7)
      file.closeSync()
      const { store } = new TestStore({ ...kept.broker.host, disk, clock }, { ...settings, isRebuild: true })
      store.open()
      await clock.advanceUntilSettled(store.close(), 10_000)
      await checkContinues(new TestRetention({ disk, clock }), sent)
    })
})

describe('the saved end of a queue', () => {
  const shortened: Damage = (disk) => {
    const file = disk.openSync(`${QUEUES}/T/0/${'0'.repeat(20)}`, 'write')
    file.truncateSync(40)
    file.closeSync()
  }
  for (const [what, damage] of Object.entries({ ...ALL, ...lossesOf('T'), 'the last entries': shortened }))
    for (const stop of STOPS)
      it(`outlives its messages, without ${what} after a ${stop}, and after a further kill`, async () => {
        const kept = new TestRetention()
        kept.topic('T', {})
        putSome(kept, 5)
        await kept.expire()
        await kept.expire()
        const next = await restart(await restart(kept, stop, damage), 'kill')
        assert.equal(next.broker.store.queues.existing('T', 0)?.localStart, 5)
        const added = putSome(next, 1)
        assert.equal(added[0]?.offset, 5)
        assert.deepEqual(await (await restart(next, 'kill')).read('T'), added)
      })
})

describe('the blocks of retained records', () => {
  it('continue after those that a seal names, if their queue was lost and only the seal is in the log', async () => {
    const { kept } = await expired()
    const end = queueOf(kept.broker, RETAINED_TOPIC, RetainedQueue.BLOCKS).maxOffset
    const seals = queueOf(kept.broker, RETAINED_TOPIC, RetainedQueue.SEALS)
    const seal = kept.broker.retained.parts.of({ topic: 'T', queueId: 0 })[0] ?? assert.fail()
    kept.broker.policies.set('T', new Map([['max.message.bytes', '1000']]))
    await kept.expire()
    kept.put(seals, undefined, encodeSeal(seal).toString())
    const next = await restart(kept, 'kill', withoutEnds(removal('')))
    assert.equal(queueOf(next.broker, RETAINED_TOPIC, RetainedQueue.BLOCKS).maxOffset, end)
  })
})

describe('the seals of retained records', () => {
  for (const count of [1, 2, 3])
    it(`are all found by a copy whose master has begun their queue at 0 again, and has written ${count}`, async () => {
      const { kept } = await expired()
      const { parts } = kept.broker.retained
      const seals = queueOf(kept.broker, RETAINED_TOPIC, RetainedQueue.SEALS)
      const seal = parts.of({ topic: 'T', queueId: 0 })[0] ?? assert.fail()
      const put = (queueId: number): void =>
        void kept.put(seals, undefined, encodeSeal({ ...seal, queueId }).toString())
      put(0)
      await kept.clock.settle()
      parts.of({ topic: 'T', queueId: 0 })
      seals.cutAfter(0)
      for (let queueId = 1; queueId <= count; queueId++) put(queueId)
      await kept.clock.settle()
      assert.equal(parts.of({ topic: 'T', queueId: 1 }).length, 1)
    })
})
