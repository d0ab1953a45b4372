import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../../../base/errors.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { BatchAt, BatchFlag, COMPRESSIONS } from '../../../../protocol/batch/batch-layout.ts'
import { COMPRESSION_FLAGS, compressBody } from '../../../../protocol/message/message-body.ts'
import { topicConfig } from '../../../../protocol/model/topic-config.ts'
import { itInBothForms } from '../../test-kit/both-forms.ts'
import {
  batchAround,
  batchOf,
  produceOf,
  recordBytesOf,
  TEST_TIME_MS,
  withCrc,
} from '../../test-kit/test-batches.ts'
import { fetchedRecords, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { TIME_MS_MIN } from '../records/record-time.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import { PRODUCE, type ProduceRequest, type ProduceResponse } from './produce-api.ts'

type Result = ProduceResponse['topics'][number]['partitions'][number]

const MIB = 1024 * 1024
const STORE = { commitLogFileBytes: 8 * MIB, consumeQueueFileBytes: 200_000, tailBytesMax: 16 * MIB }

async function opened(
  t: TestContext,
  options: Parameters<typeof TestKafka.open>[1] = {},
): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, { ...options, store: { ...STORE, ...options.store } })
  kafka.test.topic('orders')
  return kafka
}

function resultsOf({ topics }: ProduceResponse): Result[] {
  return topics.flatMap(({ partitions }) => partitions)
}

async function send(kafka: TestKafka, batch: Buffer, given: Draft<ProduceRequest> = {}): Promise<Result> {
  return resultsOf(await kafka.ask(PRODUCE, produceOf('orders', [batch], given)))[0] as Result
}

/** Sends the requests without waiting for responses. @returns `baseOffset`, or the negative error code */
async function sendAll(kafka: TestKafka, batches: readonly Buffer[]): Promise<number[]> {
  const asked = batches.map((batch) => kafka.client.ask(PRODUCE, produceOf('orders', [batch])))
  const results = (await kafka.settled(Promise.all(asked))).flatMap(resultsOf)
  return results.map(({ baseOffset, errorCode }) => (errorCode === 0 ? baseOffset : -errorCode))
}

function numbered(count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(index))
}

function changed(batch: Buffer, change: (batch: Buffer) => unknown): Buffer {
  change(batch)
  return withCrc(batch)
}

describe('Produce', () => {
  itInBothForms('stores each record as a message, with dense offsets, in each version', async (t, form) => {
    const kafka = await opened(t, { form })
    const record = { key: 'k', value: 'v', headers: [['TAGS', 'paid']], timeDelta: 5 } as const
    for (let version = 3; version <= 11; version++) {
      const response = await kafka.ask(
        PRODUCE,
        produceOf('orders', [batchOf(['a', record]), batchOf(['b'])]),
        version,
      )
      assert.deepEqual(
        resultsOf(response).map(({ baseOffset, errorCode, index }) => [index, errorCode, baseOffset]),
        [
          [0, 0, 2 * (version - 3)],
          [1, 0, version - 3],
        ],
      )
    }
    const [, second] = await kafka.test.messages('orders')
    assert.equal(second?.bornTimestamp, TEST_TIME_MS + 5)
    assert.deepEqual(Object.fromEntries(second.properties), { KEYS: 'k', TAGS: 'paid' })
    const { counters, store, topics } = kafka.test.broker
    const entry = store.queues.existing('orders', 0)?.entrySync(1)
    if (form === 'whole') assert.equal(entry?.count, 2)
    else assert.equal(entry?.tagsCode, 3_433_164)
    const { count, times } = topics.require('orders').puts
    assert.deepEqual([counters.put, count, times, counters.putRecordBytes], [27, 27, 18, store.log.end])
  })

  itInBothForms(
    'stores batches of each compression, and a fetch inflates the bodies of RocketMQ',
    async (t, form) => {
      const kafka = await opened(t, { form })
      const batches = COMPRESSIONS.map((compression) => batchOf([compression], { compression }))
      assert.deepEqual(await sendAll(kafka, batches), [0, 1, 2, 3, 4])
      const body = compressBody(Buffer.from('body'), 'zstd')
      await kafka.test.send({ topic: 'orders', body, sysFlag: COMPRESSION_FLAGS.zstd })
      const records = fetchedRecords(partitionsOf(await kafka.ask(Fetch, fetchOf('orders', [0])))[0])
      assert.deepEqual(
        records.map(({ value }) => String(value)),
        [...COMPRESSIONS, 'body'],
      )
      const old = await kafka.ask(PRODUCE, produceOf('orders', batches.slice(4)), 6)
      assert.equal(resultsOf(old)[0]?.errorCode, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
    },
  )

  itInBothForms(
    'stores nothing of an invalid batch, and the other batches of its request',
    async (t, form) => {
      const kafka = await opened(t, { form, settings: { maxMessageSize: 10_000 } })
      const good = (): Buffer => batchOf(['a', 'b'])
      const damaged = good()
      damaged[BatchAt.RECORDS + 6] = 0
      const cases: [Buffer, keyof typeof ErrorCode, RegExp][] = [
        [damaged, 'CORRUPT_MESSAGE', /CRC/],
        [good().subarray(0, 70), 'CORRUPT_MESSAGE', /incomplete/],
        [good().subarray(0, 5), 'CORRUPT_MESSAGE', /incomplete/],
        [Buffer.alloc(0), 'INVALID_RECORD', /no batch/],
        [Buffer.concat([good(), good()]), 'INVALID_RECORD', /only one batch/],
        [changed(good(), (batch) => batch.writeInt8(1, BatchAt.MAGIC)), 'INVALID_RECORD', /format 1/],
        [
          changed(good(), (batch) => batch.writeInt16BE(BatchFlag.CONTROL, BatchAt.ATTRIBUTES)),
          'INVALID_RECORD',
          /control/,
        ],
        [
          changed(good(), (batch) => batch.writeInt16BE(5, BatchAt.ATTRIBUTES)),
          'UNSUPPORTED_COMPRESSION_TYPE',
          /5/,
        ],
        [
          changed(good(), (batch) => batch.writeInt32BE(7, BatchAt.LAST_OFFSET_DELTA)),
          'INVALID_RECORD',
          /delta 7/,
        ],
        [batchOf([]), 'INVALID_RECORD', /0 records/],
        [batchAround(recordBytesOf(['a', 'b']), 3), 'INVALID_RECORD', /but has 2/],
        [batchAround(recordBytesOf(['a']), 2000), 'INVALID_RECORD', /but has 1/],
        [batchAround(recordBytesOf(['a']), 200_000), 'MESSAGE_TOO_LARGE', /more than 131072/],
        [batchAround(recordBytesOf(['a']), 1, { compression: 'gzip' }), 'INVALID_RECORD', /not valid gzip/],
        [
          batchOf(['a', { value: 'b', timeDelta: -9 }], { baseTimeMs: TIME_MS_MIN }),
          'INVALID_TIMESTAMP',
          /record 1/,
        ],
        [batchOf(['a'], { baseTimeMs: 1000 * TEST_TIME_MS }), 'INVALID_TIMESTAMP', /milliseconds/],
        [batchOf(['a'], { isTransactional: true }), 'INVALID_RECORD', /producer id/],
        [batchOf(['a'], { producerId: 1, sequence: -1 }), 'INVALID_RECORD', /sequence -1/],
        [batchOf(['x'.repeat(10_000)]), 'MESSAGE_TOO_LARGE', /batch has .* maxMessageSize/],
        [
          batchOf(['a', { key: Buffer.alloc(8 * MIB), value: '' }], { compression: 'gzip' }),
          'MESSAGE_TOO_LARGE',
          /record 1 may take/,
        ],
        [
          batchAround(compressBody(Buffer.alloc(2 * MIB), 'lz4'), 1, { compression: 'lz4' }),
          'INVALID_RECORD',
          /length/,
        ],
      ]
      for (const [batch, name, text] of cases) {
        const [bad, other] = resultsOf(await kafka.ask(PRODUCE, produceOf('orders', [batch, good()])))
        assert.deepEqual(
          [bad?.errorCode, bad?.baseOffset, other?.errorCode],
          [ErrorCode[name], -1, 0],
          `${text}`,
        )
        assert.match(bad?.errorMessage ?? '', text)
      }
      assert.deepEqual(await kafka.test.bodies('orders'), [])
      assert.equal((await kafka.test.bodies('orders', 1)).length, 2 * cases.length)
    },
  )

  it('refuses a batch that does not fit into a file of the log, so that the client splits it', async (t) => {
    const kafka = await opened(t, { store: { commitLogFileBytes: 4096 } })
    const batches = [10, 10, 10, 40].map((count) => batchOf(numbered(count)))
    assert.deepEqual(await sendAll(kafka, batches), [0, 10, 20, -ErrorCode.MESSAGE_TOO_LARGE])
  })

  it('checks the destination', async (t) => {
    const kafka = await opened(t)
    const { broker } = kafka.test
    broker.topics.put(topicConfig('closed', { perm: 4 }))
    const codeOf = async (name: string, index: number, acks = 1): Promise<number | undefined> => {
      const topics = [{ name, partitions: [{ index, records: batchOf(['a']) }] }]
      return resultsOf(await kafka.ask(PRODUCE, { acks, topics }))[0]?.errorCode
    }
    assert.equal(await codeOf('missing', 0), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal(await codeOf('orders', 4), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal(await codeOf('orders', -1), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal(await codeOf('SCHEDULE_TOPIC_XXXX', 0), ErrorCode.INVALID_TOPIC_EXCEPTION)
    assert.equal(await codeOf('closed', 0), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    assert.equal(await codeOf('orders', 0, 2), ErrorCode.INVALID_REQUIRED_ACKS)
    const refuse = (): void => {
      throw new MqError('noPermission', 'the group is drained')
    }
    broker.topics.closure = { closes: () => true, admit: refuse }
    assert.equal(await codeOf('orders', 0), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    broker.topics.closure = undefined
    kafka.cluster.isLeader = false
    assert.equal(await codeOf('orders', 0), ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert.equal(broker.counters.put, 0)
  })

  it('needs the permission Pub for the alias of the topic [sweep]', async (t) => {
    const kafka = await opened(t, {
      authority: {
        principal: (name) => ({
          ...{ name, secret: 'pw', isSuper: false, refusal: () => undefined },
          mayDo: ({ anyOf, resource }) => anyOf.includes('Pub') && resource.name === 'a%b',
          verdict: () => assert.fail('only for people'),
        }),
      },
    })
    kafka.test.topic('a%b')
    await kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await kafka.ask(SaslAuthenticate, { authBytes: Buffer.from('\0shop\0pw') })
    const topics = ['a.b', 'orders', 'missing'].map((name) => ({
      name,
      partitions: [{ records: batchOf(['a']) }],
    }))
    const codes = resultsOf(await kafka.ask(PRODUCE, { acks: 1, topics })).map(({ errorCode }) => errorCode)
    assert.deepEqual(codes, [0, ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.TOPIC_AUTHORIZATION_FAILED])
  })

  itInBothForms('follows the settings of the topic', async (t, form) => {
    const kafka = await opened(t, { form })
    const configs = {
      'cleanup.policy': 'compact',
      'max.message.bytes': '200',
      'message.timestamp.type': 'LogAppendTime',
    }
    kafka.test.broker.policies.set('orders', new Map(Object.entries(configs)))
    assert.match(
      (await send(kafka, batchOf([{ key: '', value: 'a' }, 'b']))).errorMessage ?? '',
      /record 1 has no key/,
    )
    assert.match(
      (await send(kafka, batchOf([{ key: 'k', value: 'x'.repeat(200) }]))).errorMessage ?? '',
      /max.message.bytes 200/,
    )
    const { logAppendTimeMs } = await send(kafka, batchOf([{ key: 'k', value: null }], { baseTimeMs: -5 }))
    const times = (await kafka.test.messages('orders')).map((each) => [
      each.bornTimestamp,
      each.storeTimestamp,
    ])
    assert.deepEqual(times, [[logAppendTimeMs, logAppendTimeMs]])
  })

  it('sends no response for acks=0, and closes the connection after an error', async (t) => {
    const kafka = await opened(t)
    kafka.client.tell(PRODUCE, produceOf('orders', [batchOf(['a'])], { acks: 0 }))
    assert.equal((await send(kafka, batchOf(['b']))).baseOffset, 1)
    kafka.client.tell(PRODUCE, produceOf('missing', [batchOf(['c'])], { acks: 0 }))
    await kafka.until(() => kafka.client.isClosed)
  })

  it('reports missing copies for acks=all, and not for acks=1', async (t) => {
    const kafka = await opened(t)
    kafka.test.loseSlaves()
    assert.equal(
      (await send(kafka, batchOf(['a']), { timeoutMs: 100 })).errorCode,
      ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    )
    assert.equal((await send(kafka, batchOf(['b']), { acks: 1 })).baseOffset, 1)
  })
})

describe('Produce of an idempotent producer', () => {
  const batchAt = (sequence: number, count = 2, epoch = 1): Buffer =>
    batchOf(numbered(count), { producerId: 7, epoch, sequence })

  itInBothForms('stores each batch once, in the order of the sequences', async (t, form) => {
    const kafka = await opened(t, { form })
    const batches = [
      batchAt(0),
      batchAt(2),
      batchAt(0),
      batchAt(5),
      batchAt(4, 2, 0),
      batchAt(4, 1500),
      batchAt(4, 1500),
      batchAt(0, 1, 2),
    ]
    const refused = [-ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, -ErrorCode.INVALID_PRODUCER_EPOCH]
    assert.deepEqual(await sendAll(kafka, batches), [0, 2, 0, ...refused, 4, 4, 1504])
  })

  itInBothForms('lets no batch overtake a first one that was refused', async (t, form) => {
    const kafka = await opened(t, { form })
    const { store } = kafka.test.broker
    t.mock.method(store, 'reserve').mock.mockImplementationOnce(() => {
      throw new MqError('busy', 'the disk is too slow')
    })
    const refused = [-ErrorCode.REQUEST_TIMED_OUT, -ErrorCode.REQUEST_TIMED_OUT]
    assert.deepEqual(await sendAll(kafka, [batchAt(0), batchAt(2), batchAt(0), batchAt(2)]), [
      ...refused,
      0,
      2,
    ])
  })

  it('gives the batches behind one that must be repeated its error, but no more than can be under way', async (t) => {
    const kafka = await opened(t)
    const { store } = kafka.test.broker
    assert.deepEqual(await sendAll(kafka, [batchAt(0)]), [0])
    store.copyRule = { waits: true, stored: () => undefined, lacksSlaves: true }
    const lacking = -ErrorCode.NOT_ENOUGH_REPLICAS
    assert.deepEqual(await sendAll(kafka, [batchAt(2), batchAt(4), batchAt(6)]), [lacking, lacking, lacking])
    store.copyRule = undefined
    assert.deepEqual(await sendAll(kafka, [batchAt(8), batchAt(10), batchAt(12), batchAt(2), batchAt(4)]), [
      lacking,
      lacking,
      -ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
      2,
      4,
    ])
  })

  it('lets no batch overtake a first one that is too large, so that the client can split it', async (t) => {
    const kafka = await opened(t)
    kafka.test.broker.policies.set('orders', new Map([['max.message.bytes', '500']]))
    const refused = [-ErrorCode.MESSAGE_TOO_LARGE, -ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER]
    assert.deepEqual(await sendAll(kafka, [batchAt(0, 60), batchAt(60)]), refused)
    assert.deepEqual(await sendAll(kafka, [batchAt(0, 30), batchAt(30, 30), batchAt(60)]), [0, 30, 60])
  })

  itInBothForms('answers a duplicate only when the original is confirmed', async (t, form) => {
    const kafka = await opened(t, { form })
    const { store } = kafka.test.broker
    store.copyRule = { waits: true, stored: () => undefined }
    const other = await kafka.connect()
    const offsets: (number | undefined)[] = []
    for (const client of [kafka.client, other])
      void client
        .ask(PRODUCE, produceOf('orders', [batchAt(0)]))
        .then((each) => offsets.push(resultsOf(each)[0]?.baseOffset))
    await kafka.test.clock.advance(100)
    assert.equal(offsets.length, 0)
    store.confirm(store.log.end)
    await kafka.until(() => offsets.length === 2)
    assert.deepEqual(
      [offsets, await kafka.test.bodies('orders')],
      [
        [0, 0],
        ['0', '1'],
      ],
    )
  })

  itInBothForms(
    'stores no new batch with acks=all while slaves are missing, and answers a duplicate as before',
    async (t, form) => {
      const kafka = await opened(t, { form })
      const { store } = kafka.test.broker
      const stored = (end: number): void => store.confirmUncopied(end)
      store.copyRule = { waits: true, stored, copiedEnd: () => 0 }
      const uncopied = -ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
      assert.equal((await send(kafka, batchAt(0), { timeoutMs: 100 })).errorCode, -uncopied)
      store.copyRule = { ...store.copyRule, lacksSlaves: true }
      const fresh = [batchAt(2), batchOf(['small']), batchOf(numbered(1500))]
      assert.deepEqual(await sendAll(kafka, [batchAt(0), ...fresh]), [
        uncopied,
        ...fresh.map(() => -ErrorCode.NOT_ENOUGH_REPLICAS),
      ])
      assert.equal((await send(kafka, batchOf(['alone']), { acks: 1 })).baseOffset, 2)
      store.copyRule = undefined
      assert.deepEqual(await sendAll(kafka, [batchAt(0), batchAt(2)]), [0, 3])
      assert.deepEqual(await kafka.test.bodies('orders'), ['0', '1', 'alone', '0', '1'])
    },
  )

  itInBothForms('completes a batch of which a crash has kept the beginning [sweep]', async (t, form) => {
    for (const count of [5, 1500]) {
      const first = await opened(t)
      await send(first, batchAt(0, count))
      const { store } = first.test.broker
      const cutAt = store.queues.existing('orders', 0)?.entrySync(3)?.physicalOffset as number
      const log = Buffer.alloc(STORE.commitLogFileBytes)
      const path = '/store/commitlog/00000000000000000000'
      first.test.host.disk.openSync(path, 'read').readSync(log.subarray(0, cutAt), 0)
      const host = testHost()
      host.disk.mkdirSync('/store/commitlog')
      host.disk.openSync(path, 'create').writeSync([log], 0)
      const kafka = await opened(t, { form, host, store: { acceptsLostLog: true } })
      assert.deepEqual(await kafka.test.bodies('orders'), numbered(3))
      assert.deepEqual(await sendAll(kafka, [batchAt(0, count), batchAt(0, count), batchAt(count, 1)]), [
        0,
        0,
        count,
      ])
      assert.deepEqual(await kafka.test.bodies('orders'), [...numbered(count), '0'])
    }
  })
})

describe('Produce with large batches', () => {
  it('serves others meanwhile, and keeps the order of the connection [sweep]', async (t) => {
    const kafka = await opened(t)
    const large = batchOf(numbered(20_000), { compression: 'snappy' })
    const { store } = kafka.test.broker
    const stage = store.stage.bind(store)
    t.mock.method(store, 'stage', (size: Parameters<typeof stage>[0]) => {
      kafka.test.clock.endOfTurn(() => kafka.test.put({ topic: 'orders', body: 'between' }))
      return stage(size)
    })
    assert.deepEqual(await sendAll(kafka, [batchOf(['first']), large, batchOf(['last'])]), [0, 2, 20_002])
    assert.deepEqual(await kafka.test.bodies('orders'), ['first', 'between', ...numbered(20_000), 'last'])
  })

  it('refuses what inflates beyond the limit', async (t) => {
    const kafka = await opened(t)
    const bomb = batchAround(compressBody(Buffer.alloc(17 * MIB), 'lz4'), 1, { compression: 'lz4' })
    assert.match(
      (await send(kafka, bomb)).errorMessage ?? '',
      /more than 16777216 bytes without its compression/,
    )
  })

  it('stores the many batches of one request in several turns [sweep]', async (t) => {
    const kafka = await opened(t)
    const partitions = numbered(20).map(() => ({ index: 0, records: batchOf(numbered(500)) }))
    const { store } = kafka.test.broker
    const ends = new Set<number>()
    store.copyRule = {
      waits: true,
      stored: (end) => {
        ends.add(end)
        store.confirm(end)
      },
    }
    const results = resultsOf(await kafka.ask(PRODUCE, { acks: 1, topics: [{ name: 'orders', partitions }] }))
    assert.deepEqual(
      results.map(({ baseOffset }) => baseOffset),
      partitions.map((_, index) => 500 * index),
    )
    assert.ok(ends.size > 1)
  })
})

describe('Produce under a quota', () => {
  itInBothForms('tells the client to pause, and holds back one that does not', async (t, form) => {
    const kafka = await opened(t, { form })
    const { broker, clock } = kafka.test
    broker.quotas.setRules('send topic:orders 100/s')
    const beganMs = clock.monoMs()
    const { throttleTimeMs } = await kafka.ask(PRODUCE, produceOf('orders', [batchOf(numbered(150))]))
    assert.ok(throttleTimeMs > 490 && throttleTimeMs <= 510, `${throttleTimeMs}`)
    assert.deepEqual(await sendAll(kafka, [batchOf(numbered(50)), batchOf(['last'])]), [150, 200])
    assert.equal(Math.round((clock.monoMs() - beganMs) / 100), 10)
  })

  it('refuses a request that has waited for its timeout, but never one with acks=0', async (t) => {
    const kafka = await opened(t)
    kafka.test.broker.quotas.setRules('send client:* 1000B/s')
    await send(kafka, batchOf(['x'.repeat(2000)]))
    assert.equal(
      (await send(kafka, batchOf(['late']), { timeoutMs: 100 })).errorCode,
      ErrorCode.REQUEST_TIMED_OUT,
    )
    kafka.client.tell(PRODUCE, produceOf('orders', [batchOf(['silent'])], { acks: 0, timeoutMs: 0 }))
    assert.equal((await send(kafka, batchOf(['next']))).baseOffset, 2)
  })
})
