import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { TEST_START_MS } from '../../../../broker/test-kit/broker-fixture.ts'
import { type BatchForm, itInBothForms } from '../../test-kit/both-forms.ts'
import { batchOf } from '../../test-kit/test-batches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { PRODUCE } from './produce-api.ts'
import { RECORD_ERRORS_MAX } from './sent-batch.ts'

const { INVALID_RECORD, INVALID_TIMESTAMP, NONE } = ErrorCode
const valid = { key: 'k', value: 'v' }
const keyless = { value: 'v' }
const late = { ...valid, timeDelta: 100_000_000 }

async function opened(t: TestContext, form: BatchForm): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, { form })
  kafka.test.topic('orders')
  kafka.test.broker.policies.set(
    'orders',
    new Map([
      ['cleanup.policy', 'compact'],
      ['message.timestamp.after.max.ms', '1000'],
    ]),
  )
  return kafka
}

/** The error code and the named records of each batch. */
async function errorsOf(kafka: TestKafka, batches: Buffer[]): Promise<[number, number[]][]> {
  const topics = [{ name: 'orders', partitions: batches.map((records) => ({ index: 0, records })) }]
  const response = await kafka.ask(PRODUCE, { acks: -1, timeoutMs: 30_000, topics })
  return (response.topics[0]?.partitions ?? []).map(({ errorCode, recordErrors }) => [
    errorCode,
    recordErrors.map(({ batchIndex }) => batchIndex),
  ])
}

describe('a batch with invalid records', () => {
  itInBothForms('names each of them, and is not stored', async (t, form) => {
    const kafka = await opened(t, form)
    const batches = [[valid, keyless], [late, valid, keyless], [{ ...late, key: null }], [valid]]
    assert.deepEqual(
      await errorsOf(
        kafka,
        batches.map((each) => batchOf(each, { compression: 'gzip', baseTimeMs: TEST_START_MS })),
      ),
      [
        [INVALID_RECORD, [1]],
        [INVALID_TIMESTAMP, [0, 2]],
        [INVALID_RECORD, [0]],
        [NONE, []],
      ],
    )
    assert.equal((await kafka.test.messages('orders')).length, 1)
  })

  it('keeps the response small, also if the request is read in parts', async (t) => {
    const kafka = await opened(t, 'whole')
    const many = batchOf(Array(RECORD_ERRORS_MAX + 5).fill(keyless), {
      compression: 'gzip',
      baseTimeMs: TEST_START_MS,
    })
    for (const more of [[], [Buffer.alloc(17 << 20)]]) {
      const errors = await errorsOf(kafka, [many, many, ...more])
      assert.deepEqual(
        errors.slice(0, 2).map(([, named]) => named.length),
        [RECORD_ERRORS_MAX, 1],
      )
    }
  })
})
