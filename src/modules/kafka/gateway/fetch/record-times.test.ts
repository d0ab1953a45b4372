import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import fc from 'fast-check'
import { RELEASE_0_2 } from '../../../../base/release.ts'
import { BatchFlag } from '../../../../protocol/batch/batch-layout.ts'
import { COMPRESSION_FLAGS, compressBody } from '../../../../protocol/message/message-body.ts'
import { itInBothForms } from '../../test-kit/both-forms.ts'
import { type BatchOptions, batchOf, produceOf, TEST_TIME_MS } from '../../test-kit/test-batches.ts'
import { fetchedBatches, fetchedRecords, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { PRODUCE } from '../produce/produce-api.ts'
import { Fetch } from './fetch-api.ts'
import { ListOffsets } from './list-offsets-api.ts'

async function open(t: TestContext, options?: Parameters<typeof TestKafka.open>[1]): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, options)
  kafka.test.topic('T')
  return kafka
}

async function restarted(t: TestContext, kafka: TestKafka): Promise<TestKafka> {
  await kafka.close()
  const next = await TestKafka.open(t, { host: kafka.test.host })
  Object.assign(next.settings, kafka.settings)
  return next
}

function setType({ test }: TestKafka, isAppend: boolean): void {
  test.broker.policies.set('T', new Map(isAppend ? [['message.timestamp.type', 'LogAppendTime']] : []))
}

async function send(kafka: TestKafka, options?: BatchOptions) {
  const { topics } = await kafka.ask(PRODUCE, produceOf('T', [batchOf(['a'], options)]))
  return topics[0]?.partitions[0] ?? assert.fail()
}

/** The time of each record, and whether it is an append time. */
async function timesOf(kafka: TestKafka) {
  return fetchedBatches(partitionsOf(await kafka.ask(Fetch, fetchOf('T', [0])))[0]).flatMap(
    ({ attributes, records }) =>
      records.map(({ timeMs }) => [timeMs, (attributes & BatchFlag.APPEND_TIME) !== 0]),
  )
}

describe('a stored record', () => {
  itInBothForms(
    'keeps its time in fetches and searches, across changes of the type and restarts',
    async (t, form) => {
      let kafka = await open(t, { form })
      let isAppend = false
      const expected: [number, boolean][] = []
      const kinds = fc.constantFrom('send', 'send', 'send', 'switch', 'switch', 'switch', 'restart')
      for (const [kind, baseTimeMs] of fc.sample(fc.tuple(kinds, fc.integer()), { seed: 1, numRuns: 50 })) {
        if (kind === 'restart') kafka = await restarted(t, kafka)
        else if (kind === 'switch') {
          isAppend = !isAppend
          setType(kafka, isAppend)
        } else {
          const { logAppendTimeMs } = await send(kafka, { baseTimeMs })
          expected.push([isAppend ? logAppendTimeMs : baseTimeMs, isAppend])
        }
        assert.deepEqual(await timesOf(kafka), expected)
        const timestamp = Math.abs(baseTimeMs)
        const { topics } = await kafka.ask(ListOffsets, {
          topics: [{ topic: 'T', partitions: [{ partition: 0, timestamp }] }],
        })
        assert.equal(
          topics[0]?.partitions[0]?.offset,
          expected.findIndex(([timeMs]) => timeMs >= timestamp),
        )
      }
      assert.deepEqual(kafka.test.broker.store.features.state.used, [
        'early-times',
        'time-type-ranges',
        ...(form === 'whole' ? ['whole-batches'] : []),
      ])
    },
  )

  it('gets the present type if the log has lost the records before the change', async (t) => {
    const first = await open(t)
    await send(first)
    setType(first, true)
    const { policies } = first.test.broker
    policies.table.set('T', { ...policies.of('T'), timeSwitches: new Map([[0, [3, 5, 9]]]) })
    const kafka = await restarted(t, first)
    const { logAppendTimeMs } = await send(kafka)
    assert.deepEqual(await timesOf(await restarted(t, kafka)), [
      [TEST_TIME_MS, false],
      [logAppendTimeMs, true],
    ])
  })

  it('reaches a waiting fetch with the new type', async (t) => {
    const kafka = await open(t)
    const waiting = (await kafka.connect()).ask(Fetch, fetchOf('T', [0], { maxWaitMs: 5000 }))
    await kafka.test.clock.advance(50)
    setType(kafka, true)
    await send(kafka)
    assert.equal(
      fetchedBatches(partitionsOf(await kafka.settled(waiting))[0])[0]?.attributes,
      BatchFlag.APPEND_TIME,
    )
    assert.deepEqual(kafka.test.broker.store.features.state.used, [], 'the topic was empty')
  })

  itInBothForms(
    'gives a repeated batch its append time, also after a change and a restart',
    async (t, form) => {
      const kafka = await open(t, { form })
      setType(kafka, true)
      const original = await send(kafka, { producerId: 7 })
      assert.ok(original.logAppendTimeMs > 0 && original.logStartOffset === 0)
      await kafka.test.clock.advance(10)
      assert.deepEqual(await send(kafka, { producerId: 7 }), original)
      setType(kafka, false)
      assert.deepEqual(await send(await restarted(t, kafka), { producerId: 7 }), original)
    },
  )

  it('of a large batch has the type and the append time of its commit [sweep]', async (t) => {
    const kafka = await open(t, { store: { commitLogFileBytes: 1024 * 1024 } })
    const { broker, clock } = kafka.test
    const stage = broker.store.stage.bind(broker.store)
    t.mock.method(broker.store, 'stage', (size: Parameters<typeof stage>[0]) => {
      setType(kafka, true)
      clock.endOfTurn(() => clock.pass(5))
      return stage(size)
    })
    const request = produceOf('T', [batchOf(Array.from({ length: 1025 }, () => 'a'))])
    const sendLarge = async () => (await kafka.ask(PRODUCE, request)).topics[0]?.partitions[0]
    assert.match((await sendLarge())?.errorMessage ?? '', /type has changed. Try again/)
    const repeated = await sendLarge()
    assert.deepEqual((await timesOf(kafka))[0], [repeated?.logAppendTimeMs, true])
  })

  itInBothForms('uses no feature in a group with an older replica', async (t, form) => {
    const kafka = await open(t, { form })
    const { features } = kafka.test.broker.store
    features.admit(RELEASE_0_2)
    assert.equal((await send(kafka, { baseTimeMs: -5 })).errorCode, ErrorCode.INVALID_TIMESTAMP)
    await send(kafka)
    setType(kafka, true)
    assert.deepEqual([(await send(kafka)).baseOffset, features.state.used], [1, []])
  })

  it('is decompressed whatever maxMessageSize is', async (t) => {
    const kafka = await open(t, { settings: { maxMessageSize: 100 } })
    await kafka.test.send({
      topic: 'T',
      body: compressBody(Buffer.alloc(999), 'zlib'),
      sysFlag: COMPRESSION_FLAGS.zlib,
    })
    assert.equal(
      fetchedRecords(partitionsOf(await kafka.ask(Fetch, fetchOf('T', [0])))[0])[0]?.value?.length,
      999,
    )
  })
})
