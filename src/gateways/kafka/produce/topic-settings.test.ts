import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ErrorCode } from '../codec/error-code.ts'
import { cappedText } from '../min-insync.ts'
import { batchOf, produceOf } from '../test-kit/test-batches.ts'
import { TestKafka } from '../test-kit/test-kafka.ts'
import { firstCodeOf } from '../test-kit/test-transactions.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { PRODUCE } from './produce-api.ts'

const { INVALID_TIMESTAMP, NONE } = ErrorCode

async function topicWith(t: TestContext, name: string, value: number) {
  const kafka = await TestKafka.open(t)
  const { topics } = await kafka.ask(CreateTopics, {
    topics: [{ name: 'a.b', partitionCount: 1, configs: [{ name, value: String(value) }] }],
  })
  const send = async (aheadMs = 0) =>
    firstCodeOf(
      await kafka.ask(
        PRODUCE,
        produceOf('a.b', [batchOf(['a'], { baseTimeMs: kafka.test.clock.nowMs() + aheadMs })]),
      ),
    )
  return { kafka, send, errorCode: topics[0]?.errorCode }
}

describe('the settings of a topic', () => {
  it('limit the times of records', async (t) => {
    const expected = {
      before: [INVALID_TIMESTAMP, NONE, NONE],
      after: [NONE, NONE, INVALID_TIMESTAMP],
      difference: [INVALID_TIMESTAMP, NONE, INVALID_TIMESTAMP],
    }
    for (const [side, codes] of Object.entries(expected)) {
      const { send } = await topicWith(t, `message.timestamp.${side}.max.ms`, 1000)
      assert.deepEqual([await send(-2000), await send(), await send(2000)], codes, side)
    }
  })

  it('sync the log before the response', async (t) => {
    const cases = [
      ['flush.messages', 2, [false, true, false]],
      ['flush.ms', 0, [true, true]],
      ['flush.ms', 1000, [false]],
    ] as const
    for (const [name, value, synced] of cases) {
      const { kafka, send } = await topicWith(t, name, value)
      const { log } = kafka.test.broker.store
      for (const isSynced of synced)
        assert.deepEqual([await send(), log.durableEnd === log.end], [NONE, isSynced], name)
    }
  })

  it('cannot allow larger batches than the broker does', async (t) => {
    assert.equal((await topicWith(t, 'max.message.bytes', 20_000_000)).errorCode, ErrorCode.INVALID_CONFIG)
  })

  it('cause a warning if they ask for more copies than there are replicas', async (t) => {
    const { kafka, send } = await topicWith(t, 'min.insync.replicas', 2)
    assert.equal(await send(), NONE)
    assert.match(cappedText(kafka.test.broker, kafka.settings) ?? '', /of a\.b exceeds .* one copy/)
  })
})
