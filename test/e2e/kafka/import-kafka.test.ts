import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { asOlderSettings } from '#ternmq/broker/test-kit/older-settings.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { OffsetCommit } from '#ternmq/modules/kafka/gateway/groups/offset-commit.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { kafkaState } from '#ternmq/modules/kafka/model/kafka-state.ts'
import { batchOf, produceOf, type TestRecord } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import {
  type FetchedRecord,
  fetchedBatches,
  fetchOf,
  partitionsOf,
} from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { firstCodeOf, TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { RequestCode, WITH_KAFKA } from '#ternmq/protocol/frame/request-code.ts'
import { encodeTopicConfigList, topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { until } from '../../harness/eventually.ts'
import { FaultLog } from '../../harness/test-system.ts'
import { notTakenText, numbered, Side } from '../import-pair.ts'

const OF_NEW_TOPICS = { 'ternmq.retention.by.record.time': 'true' }
const EXPIRING = { mappedFileSizeCommitLog: '65536', fileReservedTime: '0' }
const QUEUE = { topic: 'orders', queueId: 0 }

/** A cluster with a Kafka client for the topic `orders`. */
class KafkaSide {
  readonly side: Side
  #kafka: TestKafkaClient | undefined

  constructor(side: Side) {
    this.side = side
  }

  static async start(t: TestContext, settings: Readonly<Record<string, string>> = {}): Promise<KafkaSide> {
    const started = new KafkaSide(await Side.start(t, { settings: { kafkaListenPort: '0', ...settings } }))
    t.after(() => started.#kafka?.close())
    await started.#connect()
    return started
  }

  get kafka(): TestKafkaClient {
    return this.#kafka ?? assert.fail()
  }

  get settings(): Record<string, string> {
    return Object.fromEntries(this.side.system.broker?.policies.of('orders').configs ?? [])
  }

  /** Lets the commands take it for a broker that ignores the request for Kafka's settings. */
  hideKafkaFrom({ cli }: Side): void {
    cli.onRequest = ({ extFields }, address) => {
      if (extFields && address?.endsWith(`:${this.side.system.brokerAddress.port}`))
        Reflect.deleteProperty(extFields, WITH_KAFKA)
    }
  }

  async create(settings: Readonly<Record<string, string>> = {}): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
    await this.kafka.ask(CreateTopics, { topics: [{ name: 'orders', partitionCount: 1, configs }] })
  }

  async produce(records: readonly (TestRecord | string)[]): Promise<void> {
    assert.equal(firstCodeOf(await this.kafka.ask(PRODUCE, produceOf('orders', [batchOf(records)]))), 0)
  }

  /** Leaves it open without a result. */
  async transaction(id: string, values: readonly string[], isCommit?: boolean): Promise<TestProducer> {
    const producer = new TestProducer(
      async (api, request, codeOf) => codeOf(await this.kafka.ask(api, request)),
      id,
    )
    await producer.init()
    await producer.add('orders', [0])
    assert.equal(await producer.send('orders', 0, values), 0)
    if (isCommit !== undefined) assert.equal(await producer.end(isCommit), 0)
    return producer
  }

  async commit(offset: number, metadata = ''): Promise<void> {
    const topics = [{ name: 'orders', partitions: [{ offset, metadata }] }]
    assert.equal(firstCodeOf(await this.kafka.ask(OffsetCommit, { groupId: 'billing', topics })), 0)
  }

  /** All that a Kafka consumer gets from the earliest offset on, without the offsets. */
  async records(): Promise<Omit<FetchedRecord, 'offset'>[]> {
    const broker = this.side.system.broker ?? assert.fail()
    const view = broker.views.at(QUEUE, 'topic', 'uncommitted') ?? { start: 0, end: 0 }
    const found: FetchedRecord[] = []
    for (let next = view.start; next < view.end; )
      for (const batch of fetchedBatches(
        partitionsOf(await this.kafka.ask(Fetch, fetchOf('orders', [next])))[0],
      )) {
        found.push(...batch.records)
        next = batch.nextOffset
      }
    return found.map(({ offset: _, ...record }) => record)
  }

  async values(): Promise<string[]> {
    return (await this.records()).map(({ value }) => String(value))
  }

  /** Deletes the files with all that `orders` has now. */
  async expire(): Promise<void> {
    const { client, system } = this.side
    const end = system.broker?.queries.max(QUEUE)
    await client.admin.createTopic({ topic: 'filler', queueCount: 1 })
    await this.side.send(
      numbered(60).map((name) => name.padEnd(3000)),
      { topic: 'filler' },
    )
    await until(async () => {
      // files are deleted only after a checkpoint
      await system.stopBroker()
      await system.startBroker()
      await system.broker?.store.deleteExpired()
      return system.broker?.store.queues.existing('orders', 0)?.logStart === end
    })
    await this.#connect()
  }

  async #connect(): Promise<void> {
    const address = this.side.system.kafkaAddress ?? assert.fail()
    this.#kafka = new TestKafkaClient(await new RealNet(new FaultLog()).connect(address, 30_000))
  }
}

describe('the import of Kafka topics (TERN_GET_COMMITTED_RANGES, TERN_READ_COMMITTED)', () => {
  it('copies committed records only, reports no loss, and moves a group to its next record', async (t) => {
    const [source, target] = [await KafkaSide.start(t), await KafkaSide.start(t)]
    await source.create()
    await source.transaction('a', ['aborted'], false)
    await source.transaction('a', ['one', 'two'], true)
    await source.transaction('a', ['aborted'], false)
    await source.transaction('a', ['three'], true)
    await source.transaction('a', ['aborted'], false)
    await source.commit(4, 'stream time')
    for (const messages of [3, 0]) {
      const result = await target.side.import(source.side)
      assert.deepEqual([result.state, result.messages, result.notTaken], ['complete', messages, []])
    }
    assert.equal((await target.side.import(source.side, ['--dry-run'])).messages, 0)
    assert.deepEqual(await target.values(), ['one', 'two', 'three'])
    const { offset, metadata } =
      target.side.system.broker?.feature(kafkaState).kafkaOffsets.committed('billing', QUEUE) ?? {}
    assert.deepEqual([offset, metadata], [2, 'stream time'])
  })

  it("takes no records for the further read queues that an import can give a stream's topic", async (t) => {
    const { kafka, side } = await KafkaSide.start(t)
    await side.cli.run(...'topic create amq%stream%log --read-queues 2 --write-queues 1'.split(' '))
    const { topics } = await kafka.ask(PRODUCE, produceOf('amq.stream.log', [batchOf(['a']), batchOf(['b'])]))
    assert.deepEqual(
      topics[0]?.partitions.map(({ errorCode }) => errorCode),
      [ErrorCode.NONE, ErrorCode.INVALID_REQUEST],
    )
  })

  it('names the queue of an open transaction, and continues when it has ended [sweep]', async (t) => {
    const [source, target] = [await KafkaSide.start(t), await KafkaSide.start(t)]
    await source.create()
    await source.produce(['before'])
    const producer = await source.transaction('a', ['open'])
    await source.produce(['after'])
    await source.commit(3)
    for (const [flags, state] of [
      [['--dry-run'], 'dryRun'],
      [[], 'partial'],
    ] as const) {
      const result = await target.side.import(source.side, flags)
      assert.deepEqual([result.state, result.messages], [state, 1])
      assert.match(notTakenText(result), /^transactions orders broker-a\/0@1: A Kafka transaction is open/)
    }
    assert.deepEqual(target.side.offsets('billing'), [1])
    await producer.end(true)
    assert.equal((await target.side.import(source.side)).state, 'complete')
    assert.deepEqual(await target.values(), ['before', 'open', 'after'])
    assert.deepEqual(target.side.offsets('billing'), [3])
  })

  for (const level of [4, 5])
    it(`copies the retained records of a compacted topic at level ${level}, with its settings [sweep]`, async (t) => {
      const [source, target] = [await KafkaSide.start(t, EXPIRING), await KafkaSide.start(t)]
      if (level === 4) asOlderSettings(source.side.system.broker ?? assert.fail())
      await source.create({ 'cleanup.policy': 'compact' })
      const headers = [
        ['b', 'text'],
        ['a', Buffer.of(255)],
        ['c', null],
      ] as const
      await source.produce([
        { key: 'a', value: 'replaced' },
        { key: Buffer.of(0, 255), value: '', headers, timeDelta: 5 },
        { key: 'b', value: 'replaced' },
        { key: 'a', value: 'last', timeDelta: 7 },
        { key: 'b', value: null },
      ])
      await source.commit(2)
      await source.expire()
      await source.produce([{ key: 'c', value: 'new' }])
      for (const messages of [4, 0]) {
        const result = await target.side.import(source.side, ['--topics', 'orders'])
        assert.deepEqual([result.state, result.messages, result.notTaken], ['complete', messages, []])
      }
      assert.deepEqual(await target.values(), ['', 'last', 'null', 'new'])
      assert.deepEqual(await target.records(), await source.records())
      assert.deepEqual(target.settings, { 'cleanup.policy': 'compact', ...(level === 5 && OF_NEW_TOPICS) })
      assert.deepEqual(target.side.offsets('billing'), [1])
    })

  it('deletes what an older source hides from Kafka consumers, unless a group has not read it [sweep]', async (t) => {
    const [source, target] = [await KafkaSide.start(t), await KafkaSide.start(t)]
    const broker = source.side.system.broker ?? assert.fail()
    asOlderSettings(broker)
    await source.create()
    await source.transaction('a', ['deleted'], true)
    await source.produce(['unread', 'stays'])
    await source.commit(2)
    broker.retained.starts.raise('orders', new Map([[0, 3]]))
    assert.match(notTakenText(await target.side.import(source.side)), /start of orders/)
    assert.deepEqual(await target.values(), ['unread', 'stays'])
    await source.commit(3)
    assert.deepEqual((await target.side.import(source.side)).notTaken, [])
    assert.deepEqual(await target.values(), ['stays'])
  })

  it('reports the settings that the target does not get, and times that change', async (t) => {
    const [source, target] = [await KafkaSide.start(t), await KafkaSide.start(t)]
    await source.create({ 'retention.ms': '-1', 'message.timestamp.type': 'LogAppendTime' })
    target.hideKafkaFrom(target.side)
    const earlier = notTakenText(await target.side.import(source.side, ['--dry-run']))
    assert.match(earlier, /orders \(Kafka's settings\): The target is an earlier TernMQ.* retention.ms=-1/)
    assert.match(earlier, /orders \(times\): It has LogAppendTime/)
    target.side.cli.onRequest = undefined
    await target.create({ 'retention.ms': '60000' })
    const other = notTakenText(await target.side.import(source.side))
    assert.match(
      other,
      /retention.ms=-1 ternmq.retention.by.record.time=true. The topic exists at the target, and keeps its own: retention.ms=60000/,
    )
    assert.deepEqual(target.settings, { 'retention.ms': '60000', ...OF_NEW_TOPICS })
  })

  it('pulls from a source that lacks these requests, and reports what has expired there [sweep]', async (t) => {
    const [source, target] = [await KafkaSide.start(t, EXPIRING), await KafkaSide.start(t)]
    source.hideKafkaFrom(target.side)
    await source.create()
    await source.produce(['first'])
    await target.side.import(source.side)
    await source.produce(['lost', 'lost'])
    await source.expire()
    await source.produce(['last'])
    const result = await target.side.import(source.side, ['--topics', 'orders'])
    assert.match(notTakenText(result), /^messages orders broker-a\/0@1-2: The source no longer has them/)
    assert.deepEqual(await target.values(), ['first', 'last'])
  })
})

describe('the settings of Kafka topics in a cluster file', () => {
  const SETTINGS = { 'cleanup.policy': 'compact,delete', 'retention.ms': '9223372036854775807' }

  function apply({ side: { cli } }: KafkaSide, text: string): ReturnType<typeof cli.run> {
    cli.files.set('cluster.yaml', text)
    return cli.run('apply', 'cluster.yaml')
  }

  it('are exported, applied, described, kept and removed [sweep]', async (t) => {
    const [source, target] = [await KafkaSide.start(t), await KafkaSide.start(t)]
    await source.create(SETTINGS)
    const { out } = await source.side.cli.run('export')
    const saved = `\uFEFF${out.replaceAll('\n', '\r\n')}`
    assert.match((await apply(target, saved)).out, /kafka.cleanup.policy compact,delete/)
    assert.deepEqual(target.settings, { ...SETTINGS, ...OF_NEW_TOPICS })
    assert.match((await apply(target, saved)).out, /No differences/)
    assert.equal(target.side.system.broker?.topics.get('orders')?.config.kafka, undefined)
    await until(async () =>
      /kafka.cleanup.policy\s+compact,delete/.test(
        (await target.side.cli.run('topic', 'describe', 'orders')).out,
      ),
    )

    await apply(target, 'topics: { orders: { readQueues: 2 } }')
    await target.side.cli.json('topic', 'create', 'orders', '--queues', '3')
    assert.deepEqual(target.settings, { ...SETTINGS, ...OF_NEW_TOPICS })
    await apply(target, 'topics: { orders: { kafka: { retention.ms: 5000 } } }')
    assert.deepEqual(target.settings, { 'retention.ms': '5000', ...OF_NEW_TOPICS })
    await apply(target, 'topics: { orders: { kafka: { remote.storage.enable: false } } }')
    assert.match((await apply(target, 'topics: { orders: { kafka: {} } }')).out, /No differences/)
    const none = ['remote.storage.enable=', 'ternmq.retention.by.record.time='].flatMap((each) => [
      '--config',
      each,
    ])
    await target.side.cli.json('topic', 'create', 'orders', ...none)
    assert.deepEqual(target.settings, {})
    assert.doesNotMatch((await target.side.cli.run('export')).out, /kafka/)
  })

  it('are refused with their place and the cause, before anything changes', async (t) => {
    const target = await KafkaSide.start(t)
    const errorOf = async (kafka: string): Promise<string> =>
      (
        await apply(
          target,
          `topics:\n  orders:\n    readQueues: 1\n    writeQueues: 1\n    kafka: ${kafka}\n`,
        )
      ).error
    assert.match(await errorOf('{ retention.ms: 7d }'), /:5:\d+.*retention.ms must be a whole number.*"7d"/)
    assert.match(await errorOf('{ retention.m: 1 }'), /Did you mean retention.ms/)
    assert.match(await errorOf(''), /has no value/)
    target.hideKafkaFrom(target.side)
    assert.match(
      await errorOf('{ cleanup.policy: compact }'),
      /:5:\d+.*orders.kafka cannot be applied: the broker is RocketMQ/,
    )

    const { client, system } = target.side
    const body = encodeTopicConfigList([topicConfig('orders', { kafka: new Map([['cleanup.policy', 'x']]) })])
    const request = { code: RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, body }
    await assert.rejects(
      client.admin.ask(`127.0.0.1:${system.brokerAddress.port}`, request),
      /cleanup.policy must be/,
    )
    assert.equal(system.broker?.topics.get('orders'), undefined)
  })

  it('get a hint if they go to several brokers', async (t) => {
    const target = await KafkaSide.start(t)
    await target.side.system.addBroker('broker-b')
    await until(async () => (await target.side.client.admin.clusterInfo()).brokerAddrTable.size === 2)
    const text = 'topics: { orders: { readQueues: 1, writeQueues: 1, kafka: { retention.ms: 1 } } }'
    const { out, error } = await apply(target, text)
    assert.match(out + error, /Kafka clients cannot use topics that are on several brokers: orders/)
  })
})
