import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { SILENT_LOG } from '../../../../base/silent-log.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { COPIED_FROM } from '../../../../protocol/message/message-copy.ts'
import { SIZE_LIMIT_BYTES_MAX } from '../../../../protocol/model/body-limits.ts'
import { rocketmqModel } from '../../../rocketmq/model/rocketmq-model.ts'
import { batchOf, produceOf } from '../../test-kit/test-batches.ts'
import { fetchedRecords, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { firstCodeOf } from '../../test-kit/test-transactions.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { kafkaDialect } from '../dialect.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { minInsyncWarningOf } from '../min-insync.ts'
import { ignoredSettingsWarningOf, logSettingCaveats } from '../setting-caveats.ts'
import { IncrementalAlterConfigs } from '../topics/alter-configs.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { DescribeConfigs } from '../topics/describe-configs.ts'
import { PRODUCE } from './produce-api.ts'

const { INVALID_TIMESTAMP, MESSAGE_TOO_LARGE, NONE, RECORD_LIST_TOO_LARGE } = ErrorCode
const MIB = 1024 * 1024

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

  it('sync the log before the response [sweep]', async (t) => {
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

  it('decide the size of a compressed batch', async (t) => {
    const kafka = await TestKafka.open(t, {
      settings: { maxMessageSize: 1000 },
      store: { commitLogFileBytes: 2 * MIB },
    })
    kafka.test.topic('T')
    const cases = [
      [{}, 2000, 'none', MESSAGE_TOO_LARGE],
      [{}, 2000, 'gzip', NONE],
      [{ 'compression.type': 'uncompressed' }, 930, 'gzip', NONE],
      [{ 'compression.type': 'uncompressed' }, 931, 'gzip', MESSAGE_TOO_LARGE],
      [{ 'compression.type': 'uncompressed', 'max.message.bytes': '9000' }, MIB, 'gzip', MESSAGE_TOO_LARGE],
      [{ 'max.message.bytes': '3000', 'segment.bytes': '100' }, 2000, 'none', NONE],
      [{ 'max.message.bytes': '3000' }, 3000, 'none', MESSAGE_TOO_LARGE],
      [{ 'max.message.bytes': '20000000' }, 2 * MIB - 10_000, 'none', MESSAGE_TOO_LARGE],
      [{ 'max.message.bytes': '2000000', 'segment.bytes': `${MIB}` }, MIB, 'none', RECORD_LIST_TOO_LARGE],
    ] as const
    for (const [configs, bytes, compression, code] of cases) {
      kafka.test.broker.policies.set('T', new Map<string, string>(Object.entries(configs)))
      const request = produceOf('T', [batchOf(['x'.repeat(bytes)], { compression })])
      assert.equal(firstCodeOf(await kafka.ask(PRODUCE, request)), code, JSON.stringify(configs))
    }
  })

  it('allow a record at the ceiling, which consumers get, also as a dead letter [sweep]', async (t) => {
    const kafka = await TestKafka.open(t, { store: { commitLogFileBytes: 16 * MIB } })
    const { test } = kafka
    test.topic('T')
    test.broker.groups.getOrCreate('g')
    test.broker.policies.set('T', new Map([['max.message.bytes', `${SIZE_LIMIT_BYTES_MAX}`]]))
    const value = Buffer.alloc(SIZE_LIMIT_BYTES_MAX - 100, 'abc')
    assert.equal(firstCodeOf(await kafka.ask(PRODUCE, produceOf('T', [batchOf([{ value }])]))), NONE)
    const [record] = fetchedRecords(partitionsOf(await kafka.ask(Fetch, fetchOf('T', [0])))[0])
    assert.ok(record?.value?.equals(value))
    await kafka.settled(
      test.broker.feature(rocketmqModel).retry.sendBack({
        group: 'g',
        physicalOffset: 0,
        delayLevel: -1,
        reconsumeTimesMax: undefined,
        isUnitMode: false,
      }),
    )
    assert.ok((await test.messages('%DLQ%g'))[0]?.body.equals(value))
    assert.throws(() => test.put({ topic: 'T', body: value }), /maxMessageSize/)
    await test.send({ topic: 'T', body: value, properties: { [COPIED_FROM]: 'original' } })
  })

  it('are reported if they have no effect', async (t) => {
    const lines: string[] = []
    const host = testHost(undefined, undefined, { ...SILENT_LOG, warn: (_, line) => void lines.push(line) })
    const kafka = await TestKafka.open(t, { host })
    const { broker } = kafka.test
    logSettingCaveats(broker)
    kafka.test.topic('T')
    const configs = {
      'flush.ms': '5',
      'max.message.bytes': '20000000',
      preallocate: 'false',
      'segment.jitter.ms': '9',
    }
    broker.policies.set('T', new Map(Object.entries(configs)))
    assert.deepEqual(
      lines.map((line) => line.split(':')[0]),
      [
        'the topic setting max.message.bytes counts as 4194304',
        'the topic setting segment.jitter.ms has no effect',
      ],
    )
    assert.match(
      ignoredSettingsWarningOf(broker) ?? '',
      /^max.message.bytes of T counts .*segment.jitter.ms of T has no effect/,
    )
    assert.match(kafkaDialect.topicSettings?.caveatOf?.('max.message.bytes', '20000000') ?? '', /15728640/)
    assert.match(kafkaDialect.topicSettings?.caveatOf?.('compression.zstd.level', '10') ?? '', /counts as 9/)
    const { resources } = await kafka.ask(DescribeConfigs, {
      includeDocumentation: true,
      resources: [{ type: 2, name: 'T', keys: Object.keys(configs) }],
    })
    assert.deepEqual(
      resources[0]?.configs.map(({ documentation }) => documentation !== null),
      [false, true, true, true],
    )
  })

  it('cannot allow batches above the ceiling', async (t) => {
    assert.equal((await topicWith(t, 'max.message.bytes', 20_000_000)).errorCode, ErrorCode.INVALID_CONFIG)
  })

  it('take a compression level outside the range of Kafka only if it is stored', async (t) => {
    const { kafka, errorCode } = await topicWith(t, 'compression.gzip.level', 10)
    assert.equal(errorCode, ErrorCode.INVALID_CONFIG)
    kafka.test.topic('T')
    kafka.test.broker.policies.set('T', new Map([['compression.zstd.level', '99']]))
    const levels = { gzip: [-1, 0, 9, 10], lz4: [17, 18], zstd: [99, 22, 23] }
    const refused: number[] = []
    for (const [codec, values] of Object.entries(levels))
      for (const value of values) {
        const configs = [{ name: `compression.${codec}.level`, value: String(value) }]
        const { resources } = await kafka.ask(IncrementalAlterConfigs, {
          resources: [{ type: 2, name: 'T', configs }],
        })
        if (resources[0]?.errorCode !== NONE) refused.push(value)
      }
    assert.deepEqual(refused, [0, 10, 18, 23])
  })

  it('cause a warning if they ask for more copies than there are replicas', async (t) => {
    const { kafka, send } = await topicWith(t, 'min.insync.replicas', 2)
    assert.equal(await send(), NONE)
    assert.match(minInsyncWarningOf(kafka.test.broker, kafka.settings) ?? '', /of a\.b exceeds .* one copy/)
  })
})
