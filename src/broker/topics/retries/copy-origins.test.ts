import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { ONE_QUEUE } from '../../../protocol/model/topic-config.ts'
import { scanCheckedRecord } from './retry-record.ts'

const SHARED = '%RETRY%a_b_c'

/** Stores a retry of group `a` for topic `b_c`. */
async function withRetry(t: TestContext, isNamed: boolean) {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  const { copier, store, topics } = test.broker
  for (const topic of ['b_c', 'c']) test.topic(topic, 1)
  const at = await test.send({ topic: 'b_c', properties: { RETRY_TOPIC: 'harmless' } })
  const record = scanCheckedRecord(Buffer.from(store.recordAt(at) ?? [])) ?? assert.fail()
  const set = new Map<string, string>(isNamed ? [['TERN_RETRY_GROUP', 'a']] : [])
  const topic = topics.ensure(SHARED, ONE_QUEUE).queues
  const changes = { topic, queueId: 0, set, preparedTransactionOffset: at + 1, reconsumeTimes: 1 }
  const physicalOffset = copier.copy(record, changes, undefined, 0)
  await test.clock.settle()
  const lastOriginIn = async (name: string) =>
    (await test.messages(name)).at(-1)?.properties.get('RETRY_TOPIC')
  return { test, physicalOffset, lastOriginIn }
}

describe('a pop retry whose producer has set RETRY_TOPIC', () => {
  for (const isNamed of [true, false])
    it(`keeps its true origin if another group sends it back (${isNamed ? 'named' : 'traced'} owner)`, async (t) => {
      const { lastOriginIn, physicalOffset, test } = await withRetry(t, isNamed)
      for (const group of ['a_b', 'other', 'a_b_c'])
        for (const [prefix, delayLevel] of Object.entries({ '%DLQ%': -1, '%RETRY%': 1 })) {
          const request = { group, physicalOffset, delayLevel, reconsumeTimesMax: 16, isUnitMode: false }
          await test.clock.advanceUntilSettled(
            test.broker.feature(rocketmqModel).retry.sendBack(request),
            1000,
          )
          await test.clock.advance(1200)
          assert.equal(await lastOriginIn(prefix + group), 'b_c', prefix + group)
        }
    })

  it('keeps its true origin if another group pops it', async (t) => {
    const { lastOriginIn, test } = await withRetry(t, true)
    await new TestPops(test, { group: 'other', topic: SHARED, invisibleMs: 1000 }).pop()
    await test.clock.advance(1200)
    assert.equal(await lastOriginIn(SHARED), 'b_c')
  })
})
