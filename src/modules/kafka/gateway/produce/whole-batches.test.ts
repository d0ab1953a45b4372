import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { isPortableLz4 } from '../../../../base/host/real/lz4-frame.ts'
import { RELEASE_0_2 } from '../../../../base/release.ts'
import { compressRecords } from '../../../../protocol/batch/batch-compression.ts'
import { BatchAt, BatchFlag, COMPRESSIONS } from '../../../../protocol/batch/batch-layout.ts'
import {
  batchAround,
  batchOf,
  produceOf,
  recordBytesOf,
  TEST_TIME_MS,
  withCrc,
} from '../../test-kit/test-batches.ts'
import { fetchedBatches, fetchedRecords, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { Stage } from '../../test-kit/transaction-stage.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { ListOffsets, SpecialTimestamp } from '../fetch/list-offsets-api.ts'
import { AlterConfigs } from '../topics/alter-configs.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { DeleteRecords } from '../topics/delete-records.ts'
import { DeleteTopics } from '../topics/delete-topics.ts'
import { DescribeConfigs } from '../topics/describe-configs.ts'
import { Metadata } from '../topics/metadata.ts'
import { PRODUCE } from './produce-api.ts'

const TOPIC = 'out'

async function opened(t: TestContext, commitLogFileBytes = 1024 * 1024): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, { store: { commitLogFileBytes } })
  await kafka.ask(CreateTopics, { topics: [{ name: TOPIC }] })
  return kafka
}

async function configure(kafka: TestKafka, given: Record<string, string>, name = TOPIC): Promise<void> {
  const configs = Object.entries(given).map(([name, value]) => ({ name, value }))
  const { resources } = await kafka.ask(AlterConfigs, { resources: [{ type: 2, name, configs }] })
  assert.equal(resources[0]?.errorCode, ErrorCode.NONE)
}

/** @returns `baseOffset`, or the negative error code */
async function send(kafka: TestKafka, batch: Buffer, name = TOPIC): Promise<number> {
  const { topics } = await kafka.ask(PRODUCE, produceOf(name, [batch]))
  const { baseOffset, errorCode } = topics[0]?.partitions[0] ?? assert.fail()
  return errorCode === ErrorCode.NONE ? baseOffset : -errorCode
}

async function fetched(
  kafka: TestKafka,
  offset: number,
  given?: Parameters<typeof fetchOf>[2],
  version?: number,
) {
  return partitionsOf(await kafka.ask(Fetch, fetchOf(TOPIC, [offset], given), version))[0] ?? assert.fail()
}

async function valuesFrom(kafka: TestKafka, offset: number): Promise<string[]> {
  return fetchedRecords(await fetched(kafka, offset)).map(({ value }) => String(value))
}

describe('a whole batch', () => {
  it('is fetched as it came, between single messages', async (t) => {
    const kafka = await opened(t)
    for (const compression of COMPRESSIONS) {
      const batch = batchOf(['a', 'b'], { compression })
      const offset = await send(kafka, batch)
      batch.writeBigInt64BE(BigInt(offset), BatchAt.BASE_OFFSET)
      batch.writeInt32BE(kafka.test.broker.history.epoch, BatchAt.LEADER_EPOCH)
      assert.deepEqual(Buffer.concat((await fetched(kafka, offset + 1)).records), batch)
      await kafka.test.send({ topic: TOPIC, body: 'c' })
    }
    assert.equal(kafka.test.broker.counters.fetched, 5, 'records before the offset do not count')
    assert.equal((await valuesFrom(kafka, 0)).join(''), 'abc'.repeat(5))
    assert.equal((await kafka.test.bodies(TOPIC)).join(''), 'abc'.repeat(5))
  })

  it('passes the limits of a fetch only as its first one [sweep]', async (t) => {
    const kafka = await opened(t)
    const batch = batchOf(['a', 'b'])
    for (let count = 0; count < 4; count++) await send(kafka, batch)
    for (const limit of ['maxBytes', 'partitionMaxBytes'])
      for (const [bytes, count] of [
        [1, 1],
        [3 * batch.length - 1, 2],
        [3 * batch.length, 3],
      ])
        assert.equal(fetchedBatches(await fetched(kafka, 1, { [limit]: bytes })).length, count)
  })

  it('is unpacked for a client that does not know zstd', async (t) => {
    const kafka = await opened(t)
    for (const compression of ['gzip', 'zstd'] as const)
      await send(kafka, batchOf(['a', 'b'], { compression }))
    const shapeOf = async (offset: number, version: number) =>
      fetchedBatches(await fetched(kafka, offset, {}, version)).map(
        ({ attributes, baseOffset, nextOffset }) => `${COMPRESSIONS[attributes]} ${baseOffset}-${nextOffset}`,
      )
    assert.deepEqual(await shapeOf(0, 9), ['gzip 0-2', 'none 2-4'])
    assert.deepEqual(await shapeOf(3, 9), ['none 3-4'])
    assert.deepEqual(await shapeOf(3, 10), ['zstd 2-4'])
  })

  it('gets its true latest time, and its records are found by theirs', async (t) => {
    const kafka = await opened(t)
    for (const deltas of [
      [1, 9, 4],
      [3, 7, 5],
    ]) {
      const batch = batchOf(deltas.map((timeDelta) => ({ value: 'a', timeDelta })))
      batch.writeInt16BE(BatchFlag.APPEND_TIME, BatchAt.ATTRIBUTES)
      await send(kafka, withCrc(batch))
    }
    const batches = fetchedBatches(await fetched(kafka, 0))
    assert.equal(
      batches.map(({ attributes, maxMs }) => [attributes, maxMs - TEST_TIME_MS]).join(' '),
      '0,9 0,7',
    )
    const times = [
      SpecialTimestamp.EARLIEST,
      SpecialTimestamp.MAX_TIMESTAMP,
      ...[0, 2, 6, 8, 10].map((ms) => TEST_TIME_MS + ms),
    ]
    const topics = [{ topic: TOPIC, partitions: times.map((timestamp) => ({ timestamp })) }]
    const listed = async () =>
      (await kafka.ask(ListOffsets, { topics })).topics[0]?.partitions.map(({ offset }) => offset)
    assert.deepEqual(await listed(), [0, 1, 0, 1, 1, 1, -1])
    await kafka.ask(DeleteRecords, { topics: [{ name: TOPIC, partitions: [{ offset: 2 }] }] })
    assert.deepEqual(await listed(), [2, 4, 2, 2, 4, -1, -1])
    assert.equal((await fetched(kafka, 1)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
    assert.equal(fetchedBatches(await fetched(kafka, 2)).length, 2)
  })

  it('gets the compression of its topic, and must fit with that', async (t) => {
    const kafka = await opened(t)
    for (const [attributes, type] of COMPRESSIONS.entries()) {
      await configure(kafka, { 'compression.type': type === 'none' ? 'uncompressed' : type })
      for (const value of type === 'gzip' ? ['a'] : ['a', 'b'.repeat(70_000)]) {
        const offset = await send(kafka, batchOf([value], { compression: 'lz4' }))
        const [batch] = fetchedBatches(await fetched(kafka, offset))
        assert.deepEqual([batch?.attributes, String(batch?.records[0]?.value)], [attributes, value])
      }
    }
    await configure(kafka, { 'compression.type': 'snappy', 'max.message.bytes': '300' })
    assert.equal(
      await send(kafka, batchOf(['a'.repeat(20_000)], { compression: 'gzip' })),
      -ErrorCode.MESSAGE_TOO_LARGE,
    )
  })

  it('gets the compression level of its topic, unless that is too slow', async (t) => {
    const kafka = await opened(t, 4 * 1024 * 1024)
    const text = Array.from({ length: 2000 }, (_, index) => `order ${index ** 2 % 977}`).join()
    const sizeAt = async (type: string, level: number, value = text): Promise<number> => {
      await configure(kafka, { 'compression.type': type, [`compression.${type}.level`]: String(level) })
      const offset = await send(kafka, batchOf([value], { compression: 'lz4' }))
      return Buffer.concat((await fetched(kafka, offset)).records).length
    }
    assert.notEqual(await sizeAt('gzip', 1), await sizeAt('gzip', 9))
    assert.ok((await sizeAt('zstd', -1)) > (await sizeAt('zstd', 3)))
    assert.notEqual(await sizeAt('zstd', 9), await sizeAt('zstd', 3))
    assert.equal(await sizeAt('zstd', 22), await sizeAt('zstd', 9))
    const large = text.padEnd(2 * 1024 * 1024)
    assert.equal(await sizeAt('zstd', 9, large), await sizeAt('zstd', 3, large))
  })

  it("is compressed again if Java's consumers could not read its LZ4", async (t) => {
    const kafka = await opened(t)
    const records = recordBytesOf(['a', 'b'.repeat(300_000)])
    const frames = [records.subarray(0, 5), records.subarray(5)].map((part) => compressRecords('lz4', part))
    await send(kafka, batchAround(Buffer.concat(frames), 2, { compression: 'lz4' }))
    assert.ok(
      isPortableLz4(Buffer.concat((await fetched(kafka, 0)).records).subarray(BatchAt.RECORDS), records),
    )
    assert.equal((await valuesFrom(kafka, 0)).length, 2)
  })

  it('is compressed again if it has several streams of gzip or Snappy', async (t) => {
    const kafka = await opened(t)
    const records = recordBytesOf(['a'])
    const streamOf = (compression: 'gzip' | 'snappy', part: Buffer): Buffer => {
      const bytes = compressRecords(compression, part)
      const header = Buffer.from('82534e41505059000000000100000001000000', 'hex')
      return compression === 'gzip' ? bytes : Buffer.concat([header, Buffer.of(bytes.length), bytes])
    }
    for (const compression of ['gzip', 'snappy'] as const)
      for (const parts of [[records], [records.subarray(0, 5), records.subarray(5)]]) {
        const sent = Buffer.concat(parts.map((part) => streamOf(compression, part)))
        const offset = await send(kafka, batchAround(sent, 1, { compression }))
        assert.deepEqual(
          Buffer.concat((await fetched(kafka, offset)).records).subarray(BatchAt.RECORDS),
          parts.length === 1 ? sent : compressRecords(compression, records),
        )
      }
  })

  it('must fit into a file of the log, as must each of its records', async (t) => {
    const kafka = await opened(t, 4096)
    const values = Array.from({ length: 50 }, () => 'a'.repeat(100))
    assert.equal(await send(kafka, batchOf(values, { compression: 'gzip' })), 0)
    for (const batch of [batchOf(values), batchOf([values.join('')], { compression: 'gzip' })])
      assert.equal(await send(kafka, batch), -ErrorCode.MESSAGE_TOO_LARGE)
  })

  it('can have more records than RocketMQ counts in an entry [sweep]', async (t) => {
    const kafka = await opened(t)
    const batch = batchOf(
      Array.from({ length: 33_000 }, () => ''),
      { compression: 'zstd', producerId: 7 },
    )
    assert.deepEqual(
      [await send(kafka, batch), await send(kafka, batch), await send(kafka, batchOf(['a']))],
      [0, 0, 33_000],
    )
    assert.equal((await valuesFrom(kafka, 32_999)).length, 33_001)
  })

  it('is recognized after a crash, as is its transaction', async (t) => {
    const stage = await Stage.open(t)
    const batchAt = (sequence: number) =>
      batchOf(['a', 'b', 'c'], { compression: 'lz4', producerId: 7, sequence })
    for (const sequence of [0, 3]) await send(stage.kafka, batchAt(sequence))
    const producer = await stage.producer()
    for (const isCommit of [false, true]) {
      await producer.add(TOPIC, [1])
      await producer.send(TOPIC, 1, [`${isCommit} 1`, `${isCommit} 2`])
      await producer.end(isCommit)
    }
    await stage.restart('kill')
    const offsets: number[] = []
    for (const sequence of [0, 3, 4, 6]) offsets.push(await send(stage.kafka, batchAt(sequence)))
    assert.deepEqual(offsets, [0, 3, -ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, 6])
    assert.deepEqual((await stage.read()).values[1], ['true 1', 'true 2'])
  })

  it('is in the key index unless a setting says otherwise', async (t) => {
    const kafka = await opened(t)
    const isIndexed = async (key: string): Promise<boolean> => {
      await send(kafka, batchOf(['a', { key, value: 'b' }], { compression: 'lz4' }))
      const query = {
        topic: TOPIC,
        key,
        isUniqueKey: false,
        countMax: 9,
        beginMs: 0,
        endMs: Number.MAX_SAFE_INTEGER,
      }
      return (await kafka.settled(kafka.test.broker.messages.byKey(query))).length === 1
    }
    assert.equal(await isIndexed('k1'), true)
    kafka.settings.kafkaKeyIndex = false
    assert.equal(await isIndexed('k2'), false)
    for (const isOn of [true, false]) {
      kafka.settings.kafkaKeyIndex = !isOn
      await configure(kafka, { 'ternmq.key.index': String(isOn) })
      assert.equal(await isIndexed(String(isOn)), isOn)
    }
  })
})

describe('the form of a topic', () => {
  /** Also compares it with what DescribeConfigs says. */
  async function isWhole(kafka: TestKafka, name: string): Promise<boolean> {
    const offset = await send(kafka, batchOf(['a', 'b']), name)
    const result = kafka.test.broker.store.queues.existing(name, 0)?.entrySync(offset)?.count === 2
    const { resources } = await kafka.ask(DescribeConfigs, {
      resources: [{ type: 2, name, keys: ['ternmq.whole.batches'] }],
    })
    const [config] = resources[0]?.configs ?? []
    assert.deepEqual([config?.value, config?.isReadOnly], [String(result), true])
    return result
  }

  it('is whole if a Kafka client has created it, and follows the settings', async (t) => {
    const first = await TestKafka.open(t)
    await first.ask(CreateTopics, { topics: [{ name: TOPIC }] })
    await first.ask(Metadata, { topics: [{ name: 'auto' }] }, 3)
    first.test.topic('other')
    await first.close()
    const kafka = await TestKafka.open(t, { host: first.test.host })
    const forms = async () => [
      await isWhole(kafka, TOPIC),
      await isWhole(kafka, 'auto'),
      await isWhole(kafka, 'other'),
    ]
    assert.deepEqual(await forms(), [true, true, false])
    await configure(kafka, { 'ternmq.whole.batches': 'false' })
    await configure(kafka, { 'ternmq.whole.batches': 'true' }, 'other')
    assert.deepEqual(await forms(), [false, true, true])
    kafka.settings.kafkaWholeBatches = 'NONE'
    assert.deepEqual(await forms(), [false, false, true])
    kafka.settings.kafkaWholeBatches = 'NEW'
    await configure(kafka, {})
    await kafka.ask(DeleteTopics, { names: ['auto'] }, 4)
    kafka.test.topic('auto')
    assert.deepEqual(await forms(), [true, false, true])
  })

  it('is single below the feature level, and stays so after the upgrade', async (t) => {
    const kafka = await TestKafka.open(t)
    const { features } = kafka.test.broker.store
    features.admit(RELEASE_0_2)
    const configs = [{ name: 'ternmq.whole.batches', value: 'true' }]
    await kafka.ask(CreateTopics, { topics: [{ name: TOPIC }, { name: 'wanted', configs }] })
    assert.equal(await send(kafka, batchOf(['a']), 'wanted'), 0)
    assert.deepEqual([await isWhole(kafka, TOPIC), features.state.used], [false, []])
    features.upgrade(features.release.level)
    assert.deepEqual([await isWhole(kafka, TOPIC), features.state.used], [false, []])
    assert.deepEqual([await isWhole(kafka, 'wanted'), features.state.used], [true, ['whole-batches']])
  })
})
