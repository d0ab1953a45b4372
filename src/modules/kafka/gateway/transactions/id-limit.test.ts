import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { kafkaState } from '../../model/kafka-state.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { TestProducer } from '../../test-kit/test-transactions.ts'
import { ErrorCode } from '../codec/error-code.ts'

const { NONE, POLICY_VIOLATION } = ErrorCode

async function open(t: TestContext, idsMax: number) {
  const kafka = await TestKafka.open(t)
  kafka.test.topic('T')
  kafka.settings.kafkaTransactionalIdsMax = idsMax
  const producer = (id: string, client = kafka.client) =>
    new TestProducer(
      async (api, request, codeOf) => codeOf(await kafka.settled(client.ask(api, request))),
      id,
    )
  const ids = () => [...kafka.test.broker.feature(kafkaState).producerTransactions.all.keys()].sort()
  return { kafka, producer, ids }
}

describe('transactional ids', () => {
  it('make room, except those of open transactions, recent commits and connected producers', async (t) => {
    const { ids, kafka, producer } = await open(t, 5)
    const idle = producer('idle', await kafka.connect())
    const [busy, committed] = [producer('busy'), producer('committed')]
    for (const each of [idle, busy, committed]) await each.init()
    for (const each of [busy, committed]) await each.add('T', [0])
    await committed.end(true)
    for (let index = 0; index < 20; index++) assert.equal(await producer(`job-${index}`).init(), NONE)
    assert.deepEqual(ids(), ['busy', 'committed', 'idle', 'job-17', 'job-18', 'job-19'])
    assert.deepEqual([await busy.end(true), await idle.add('T', [0])], [NONE, NONE])
  })

  it('exceed the limit by the commits of the last minute, and then return to it', async (t) => {
    const { ids, kafka, producer } = await open(t, 10)
    const jobs = Array.from({ length: 15 }, (_, index) => producer(`job-${index}`))
    for (const job of jobs)
      assert.deepEqual([await job.init(), await job.add('T', [0]), await job.end(true)], [NONE, NONE, NONE])
    assert.equal(await jobs[0]?.end(true), NONE, 'a repeated commit')
    kafka.test.clock.pass(61_000)
    assert.deepEqual([await producer('other').init(), ids().length], [NONE, 10])
  })

  it('are refused with a final error while all are in use', async (t) => {
    const { ids, kafka, producer } = await open(t, 1)
    const other = await kafka.connect()
    await producer('a', other).init()
    assert.deepEqual(
      [await producer('b').init(), await producer('a', other).init()],
      [POLICY_VIOLATION, NONE],
    )
    other.close()
    await kafka.test.clock.advance(50)
    assert.deepEqual([await producer('b').init(), ids()], [NONE, ['b']])
  })

  it('expire after kafkaTransactionalIdExpirationMs', async (t) => {
    const { ids, kafka, producer } = await open(t, 5)
    kafka.settings.kafkaTransactionalIdExpirationMs = 100_000
    await producer('a').init()
    for (const expected of [['a'], []]) {
      kafka.test.clock.pass(61_000)
      await kafka.test.clock.advance(1)
      assert.deepEqual(ids(), expected)
    }
  })
})
