import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { compressRecords } from '../../../../protocol/batch/batch-compression.ts'
import { BatchAt, type BatchCompression } from '../../../../protocol/batch/batch-layout.ts'
import { KafkaRecordCursor } from '../../../../protocol/batch/kafka-record-cursor.ts'
import { batchAround, produceOf, recordBytesOf } from '../../test-kit/test-batches.ts'
import { fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { PRODUCE } from './produce-api.ts'

const RECORD = recordBytesOf(['a']).toString('hex')

/** The same record, with varints that some consumers cannot read. */
const OVERLONG = {
  'padded length': '8e0000000001026100',
  'value length of 33 bits': '160000000182808080106100',
  'time of 65 bits': `2000${'80'.repeat(9)}020001026100`,
}

/** Returns a function that sends one record, and gives what consumers get of it, or the error code. */
async function opened(t: TestContext) {
  const kafka = await TestKafka.open(t)
  // the broker does not check the times of such a topic
  const configs = [{ name: 'message.timestamp.type', value: 'LogAppendTime' }]
  await kafka.ask(CreateTopics, { topics: [{ name: 'T', configs }] })
  return async (compression: BatchCompression, hex: string): Promise<string | number> => {
    const batch = batchAround(Buffer.from(hex, 'hex'), 1, { compression })
    const { topics } = await kafka.ask(PRODUCE, produceOf('T', [batch]))
    const { baseOffset, errorCode } = topics[0]?.partitions[0] ?? assert.fail()
    if (errorCode !== ErrorCode.NONE) return errorCode
    const [fetched] = partitionsOf(await kafka.ask(Fetch, fetchOf('T', [baseOffset])))
    return Buffer.concat(fetched?.records ?? []).toString('hex', BatchAt.RECORDS)
  }
}

describe('a batch with an unusual encoding', () => {
  it('is refused if a consumer could not read one of its varints', async (t) => {
    const pass = await opened(t)
    for (const [name, hex] of Object.entries(OVERLONG))
      assert.equal(await pass('none', hex), ErrorCode.INVALID_RECORD, name)
    const paddedValueLength = '160000000182808080006100'
    assert.equal(await pass('none', paddedValueLength), paddedValueLength)
  })

  it('stays readable if it is stored already', () => {
    for (const hex of Object.values(OVERLONG)) {
      const walk = new KafkaRecordCursor(true).begin(Buffer.from(hex, 'hex'), 0, hex.length / 2, 1)
      assert.deepEqual([walk.next(), walk.valueBytes, walk.next()], [true, 1, false])
    }
  })

  it('is refused with a zstd window above 128 MiB', async (t) => {
    const pass = await opened(t)
    const frameOf = (header: string): string => `28b52ffd${header}410000${RECORD}`
    assert.equal(await pass('zstd', frameOf('0088')), frameOf('0088'))
    for (const header of ['0089', '80a008000000'])
      assert.equal(await pass('zstd', frameOf(header)), ErrorCode.INVALID_RECORD)
  })

  it('is compressed again if it has several zstd frames, or a match too near the end of its LZ4', async (t) => {
    const pass = await opened(t)
    const records = recordBytesOf(['aaaaaa'])
    const frames = [records.subarray(0, 5), records.subarray(5)].map((part) => compressRecords('zstd', part))
    const sent = {
      zstd: Buffer.concat(frames).toString('hex'),
      // seven literals, a match of five bytes, and one literal
      lz4: `04224d186040820c00000071${records.toString('hex', 0, 7)}0100100000000000`,
    }
    for (const codec of ['zstd', 'lz4'] as const)
      assert.equal(await pass(codec, sent[codec]), compressRecords(codec, records).toString('hex'))
  })
})
