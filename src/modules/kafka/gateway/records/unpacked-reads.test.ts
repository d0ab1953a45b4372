import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import fc from 'fast-check'
import { optionalCodec } from '../../../../base/host/real/optional-codecs.ts'
import type { Disk } from '../../../../base/host.ts'
import { sortEarly } from '../../../../broker/test-kit/test-reclaim.ts'
import { COMPRESSIONS } from '../../../../protocol/batch/batch-layout.ts'
import { messagesOf } from '../../../../protocol/batch/batch-messages.ts'
import { filterBatchRecord } from '../../../../protocol/batch/batch-rewrite.ts'
import {
  decodeMessage,
  decodeMessages,
  encodeMessage,
  type MessageExt,
} from '../../../../protocol/message/message-codec.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { CommittedRecords } from '../../../rocketmq/model/import/committed-records.ts'
import { rocketmqModel } from '../../../rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../rocketmq/test-kit/test-pops.ts'
import { batchOf, produceOf } from '../../test-kit/test-batches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { Stage } from '../../test-kit/transaction-stage.ts'
import { PRODUCE } from '../produce/produce-api.ts'

const MIB = 1024 * 1024
const store = {
  commitLogFileBytes: 2 * MIB,
  consumeQueueFileBytes: 200_000,
  tailBytesMax: 8 * MIB,
}

const bytes = fc.oneof(
  fc.constantFrom(null, '', 'a', 'b', 'a b', 'é'),
  fc.constantFrom('a', 'b'),
  fc.uint8Array({ maxLength: 40 }).map((each) => Buffer.from(each)),
)
const name = fc.constantFrom('TAGS', 'TAGS', 'color', 'KEYS', 'INNER_NUM', 'TERN_PID')
const record = fc.record({
  key: bytes,
  value: bytes,
  headers: fc.array(fc.tuple(name, bytes), { maxLength: 3 }),
  timeDelta: fc.integer({ min: -9, max: 9 }),
})
const batches = fc.record({
  records: fc.array(record, { minLength: 1, maxLength: 12 }),
  compression: fc.constantFrom(...COMPRESSIONS),
  isIdempotent: fc.boolean(),
})

async function opened(t: TestContext): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, { store })
  for (const topic of ['whole', 'split']) {
    kafka.test.topic(topic, 1)
    kafka.test.broker.policies.set(topic, new Map([['ternmq.whole.batches', String(topic === 'whole')]]))
  }
  return kafka
}

async function send(kafka: TestKafka, topic: string, batch: Buffer): Promise<void> {
  const { topics } = await kafka.ask(PRODUCE, produceOf(topic, [batch]))
  assert.equal(topics[0]?.partitions[0]?.errorCode, 0)
}

/** Sends the same to both topics, with RocketMQ's messages in between. */
async function fill(kafka: TestKafka, seed: number): Promise<void> {
  for (const [index, { compression, isIdempotent, records }] of fc
    .sample(batches, { seed, numRuns: 15 })
    .entries())
    for (const topic of ['whole', 'split']) {
      await send(kafka, topic, batchOf(records, { compression, producerId: isIdempotent ? index : -1 }))
      const clientAheadMs = -kafka.test.clock.nowMs()
      if (index % 4 === 0)
        await kafka.test.send({ topic, clientAheadMs, properties: { UNIQ_KEY: 'u', TAGS: 'a' } })
    }
}

async function read(
  kafka: TestKafka,
  topic: string,
  countMax: number,
  [type, text] = ['TAG', '*'],
): Promise<MessageExt[]> {
  const { views } = kafka.test.broker
  const { filters } = kafka.test.broker.feature(rocketmqModel)
  const view = views.at({ topic, queueId: 0 }) ?? assert.fail()
  await kafka.settled(view.whenReady())
  const filter = filters.ofRequest(type, text)
  const found: MessageExt[] = []
  for (let from = 0; from < view.end; from = views.ranges.next) {
    const loading = views.ranges.read(view, { from, countMax, bytesMax: MIB, filter })
    const messages = decodeMessages(Buffer.from(views.ranges.buffer.subarray(0, views.ranges.bytes)))
    assert.ok(messages.length <= countMax)
    found.push(...messages)
    if (loading) await kafka.settled(loading)
  }
  return found
}

async function query(kafka: TestKafka, topic: string, key: string, isTag: boolean): Promise<MessageExt[]> {
  const asked = { topic, key, isTag, countMax: 10, isUniqueKey: false, beginMs: 0, endMs: 2 ** 50 }
  return decodeMessages(Buffer.concat(await kafka.settled(kafka.test.broker.messages.byKey(asked))))
}

async function compare(kafka: TestKafka): Promise<void> {
  const readers: ((topic: string) => Promise<MessageExt[]>)[] = [
    (topic) => read(kafka, topic, 1),
    (topic) => read(kafka, topic, 32),
    (topic) => read(kafka, topic, 3, ['TAG', 'a || é']),
    (topic) => read(kafka, topic, 3, ['SQL92', "color = 'a' OR TAGS = 'b'"]),
    (topic) => query(kafka, topic, 'a', false),
    (topic) => query(kafka, topic, 'b', true),
  ]
  const content = (message: MessageExt) => ({ ...message, topic: '', commitLogOffset: 0, storeTimestamp: 0 })
  for (const reader of readers) {
    const expected = (await reader('split')).map(content)
    assert.notDeepEqual(expected, [], String(reader))
    assert.deepEqual((await reader('whole')).map(content), expected, String(reader))
  }
}

async function checkLookups(kafka: TestKafka, message: MessageExt): Promise<void> {
  const { messages, store, views } = kafka.test.broker
  const { commitLogOffset, queueOffset } = message
  const view = views.at(message) ?? assert.fail()
  for (const found of [
    messages.at(commitLogOffset),
    store.recordOf(view.queue, queueOffset),
    await kafka.settled(store.search.recordAt(commitLogOffset)),
    await kafka.settled(view.recordAt(queueOffset)),
  ])
    assert.deepEqual(found && decodeMessage(found, 0), message)
}

function flip(disk: Disk, path: string, at: number, bits: number): void {
  const [file, word] = [disk.openSync(path, 'create'), Buffer.alloc(4)]
  file.readSync(word, at)
  word.writeInt32BE(word.readInt32BE() ^ bits)
  file.writeSync([word], at)
  file.closeSync()
}

function scanned(stored: Buffer | undefined, position: number): RecordScan {
  const scan = new RecordScan()
  assert.equal(stored && scan.read(stored, 0, stored.length, position), 'message')
  return scan
}

describe('the messages of whole batches', () => {
  for (const seed of [1, 2])
    it(`are those of a topic that stores them singly, also from files and with a new index (seed ${seed})`, async (t) => {
      const first = await opened(t)
      await fill(first, seed)
      await compare(first)
      const messages = await read(first, 'whole', 32)
      assert.ok(first.test.broker.store.features.state.used.includes('whole-batches'))
      const { host } = first.test
      const paths = first.test.broker.store.index?.files.map(({ path }) => path) ?? []
      await first.close()
      for (const path of paths) host.disk.unlinkSync(path)
      const kafka = await TestKafka.open(t, { store, host })
      for (const message of messages.toReversed()) await checkLookups(kafka, message)
      await compare(kafka)
    })

  it('are the same in segments, where a batch can have gaps', async (t) => {
    const kafka = await opened(t)
    await fill(kafka, 4)
    const { broker } = kafka.test
    const { log, queues, search, segments } = broker.store
    const queue = queues.existing('whole', 0) ?? assert.fail()
    const all = await read(kafka, 'whole', 32)
    const keeps = (offset: number): boolean => offset % 3 > 0
    const writer = segments.writer({ logEnd: log.end })
    writer.beginRun(queue, 0)
    for (const { commitLogOffset: position, queueOffset } of all) {
      const stored = await kafka.settled(search.storedAt(position))
      if (!stored) continue
      const scan = scanned(stored, position)
      const kept = scan.isBatch ? filterBatchRecord(scan, keeps) : keeps(queueOffset) && stored
      if (kept) writer.add(scanned(kept, position))
    }
    writer.endRun(queue, queue.maxOffset)
    await kafka.settled(segments.commit({ add: await kafka.settled(writer.finish()) }))
    const expected = all.filter(({ queueOffset }) => keeps(queueOffset))
    assert.deepEqual(await read(kafka, 'whole', 3), expected)
    for (const message of expected) await checkLookups(kafka, message)
    const { first, records } = await kafka.settled(new CommittedRecords(broker).read(queue, 0, 5))
    assert.deepEqual([first, decodeMessages(records)], [0, expected.slice(0, 5)])
  })

  it('are hidden unless their transaction is committed', async (t) => {
    const stage = await Stage.open(t)
    const { kafka } = stage
    kafka.settings.kafkaWholeBatches = 'ALL'
    kafka.test.topic('whole', 1)
    const producer = await stage.producer()
    for (const isCommit of [false, true]) {
      await producer.add('whole', [0])
      await producer.send('whole', 0, [`${isCommit} 1`, `${isCommit} 2`])
      await producer.end(isCommit)
    }
    await kafka.test.clock.advance(100)
    const shown = await read(kafka, 'whole', 32)
    assert.deepEqual(
      shown.map(({ body }) => String(body)),
      ['true 1', 'true 2'],
    )
    const all = await kafka.test.messages('whole')
    assert.deepEqual(
      all.filter(({ commitLogOffset }) => kafka.test.broker.messages.at(commitLogOffset)),
      shown,
    )
  })

  it('survive a damaged entry, and only those of a damaged batch are skipped', async (t) => {
    const first = await opened(t)
    for (const values of ['a', 'bc', 'de', 'fg']) await send(first, 'whole', batchOf([...values]))
    const position = (await read(first, 'whole', 32))[3]?.commitLogOffset ?? 0
    const { host } = first.test
    await first.close()
    // the first entry then looks like that of a single message
    flip(host.disk, `/store/consumequeue/whole/0/${'0'.repeat(20)}`, 12, 0x1000_0000)
    flip(host.disk, `/store/commitlog/${'0'.repeat(20)}`, position + 150, 0x7fff_ffff)
    const kafka = await TestKafka.open(t, { store, host })
    assert.equal((await read(kafka, 'whole', 32)).map(({ body }) => body).join(''), 'abcfg')
  })

  it('are the same in segments [sweep]', async (t) => {
    const kafka = await opened(t)
    await fill(kafka, 4)
    const messages = await read(kafka, 'whole', 32)
    await sortEarly(kafka.test)
    assert.deepEqual(await read(kafka, 'whole', 32), messages)
    for (const message of messages) await checkLookups(kafka, message)
    await compare(kafka)
  })

  it('are popped, and delivered again one by one', async (t) => {
    const kafka = await opened(t)
    await send(kafka, 'whole', batchOf(['a', 'b', 'c', 'd'], { compression: 'lz4' }))
    const pops = new TestPops(kafka.test, { topic: 'whole' })
    const held = [...((await pops.pop({ countMax: 3 })) ?? []), ...((await pops.pop()) ?? [])]
    assert.deepEqual(
      held.map(({ body }) => body),
      ['a', 'b', 'c', 'd'],
    )
    for (const message of held) if (message.body !== 'c') await pops.ack(message)
    await kafka.test.clock.advance(15_000)
    assert.deepEqual(await pops.bodies(), ['c'])
  })

  it('are popped in order', async (t) => {
    const kafka = await opened(t)
    await send(kafka, 'whole', batchOf([...'abcd'], { compression: 'lz4' }))
    const pops = new TestPops(kafka.test, { topic: 'whole', isOrdered: true, countMax: 2 })
    const [first = assert.fail()] = (await pops.pop()) ?? []
    await pops.ack(first)
    assert.deepEqual(await pops.bodies(), [])
    await kafka.test.clock.advance(15_000)
    assert.deepEqual(await pops.bodies(), ['b', 'c'])
  })

  it('are popped from the queue whose batch was loaded for the pop', async (t) => {
    const kafka = await TestKafka.open(t, { store, form: 'whole' })
    const batch = batchOf(['a', 'x'.repeat(MIB)], { compression: 'lz4' })
    kafka.test.topic('wide', 7)
    await kafka.ask(PRODUCE, produceOf('wide', Array(7).fill(batch)))
    const { broker } = kafka.test
    for (const group of 'abcd') {
      const { request } = new TestPops(kafka.test, { group, topic: 'wide', countMax: 1 })
      const pop = broker.feature(rocketmqModel).pops.popper.begin(request)
      if (broker.feature(rocketmqModel).pops.pop(pop, () => undefined).count > 0) continue
      await kafka.settled(broker.store.reader.load())
      assert.equal(broker.feature(rocketmqModel).pops.pop(pop, () => undefined).count, 1)
    }
  })

  it('have positions if they are highly compressed, and are unpacked outside the read [sweep]', async (t) => {
    const kafka = await opened(t)
    const values = Array.from({ length: 5000 }, () => 'x'.repeat(300))
    await send(
      kafka,
      'whole',
      batchOf([...values, { value: 'last', headers: [['TAGS', 'a']] }], { compression: 'zstd' }),
    )
    const { views } = kafka.test.broker
    const view = views.at({ topic: 'whole', queueId: 0 }) ?? assert.fail()
    await kafka.settled(
      views.ranges.read(view, { from: 0, bytesMax: MIB }) ?? assert.fail('it was unpacked at once'),
    )
    const filter = { mayMatch: () => false }
    await kafka.settled(views.ranges.read(view, { from: 0, bytesMax: MIB, filter }) ?? Promise.resolve())
    assert.ok(views.ranges.next > 0 && views.ranges.next < values.length)
    const [last] = await read(kafka, 'whole', 32, ['TAG', 'a'])
    assert.equal(last?.queueOffset, values.length)
    await checkLookups(kafka, last)
    assert.equal(kafka.test.broker.messages.at(last.commitLogOffset + 1), undefined)
  })

  it('are not found by id or key after their deletion, like single ones', async (t) => {
    const kafka = await opened(t)
    const { messages, topicRetention } = kafka.test.broker
    for (const topic of ['whole', 'split']) {
      await send(kafka, topic, batchOf(['a', 'b', 'c'].map((value) => ({ key: 'k', value }))))
      const all = await read(kafka, topic, 32)
      topicRetention.deleteRecords(topic, new Map([[0, 2]]))
      const byId = all.filter(({ commitLogOffset }) => messages.at(commitLogOffset))
      const byKey = await query(kafka, topic, 'k', false)
      assert.deepEqual(
        [byId, byKey].map((found) => found.map(({ queueOffset }) => queueOffset)),
        [[2], [2]],
      )
    }
  })

  it('keep their keys and their age in a segment that begins within their batch [sweep]', async (t) => {
    const kafka = await opened(t)
    const { store, topicRetention } = kafka.test.broker
    await send(kafka, 'whole', batchOf(['a', 'b', 'c'].map((value) => ({ key: 'k', value }))))
    const kept = (await read(kafka, 'whole', 32)).slice(1)
    topicRetention.deleteRecords('whole', new Map([[0, 1]]))
    await sortEarly(kafka.test)
    const queue = store.queues.existing('whole', 0) ?? assert.fail()
    const position = (await kafka.settled(store.search.positionFrom(queue, 1))) ?? assert.fail()
    assert.equal(await kafka.settled(store.search.storedMs(position)), kept[0]?.storeTimestamp)
    assert.deepEqual(await query(kafka, 'whole', 'k', false), kept)
  })

  it('are not hidden by a value that looks like a record', async (t) => {
    const kafka = await opened(t)
    const { messages, store } = kafka.test.broker
    await kafka.test.send({ topic: 'split' })
    const [model = assert.fail()] = await read(kafka, 'split', 1)
    const rest = Array.from({ length: 200 }, () => 'real')
    const valueAt = 88 + batchOf([{ value: encodeMessage(model) }]).indexOf(encodeMessage(model))
    const position = store.log.end + valueAt
    await send(
      kafka,
      'whole',
      batchOf([{ value: encodeMessage({ ...model, commitLogOffset: position }) }, ...rest]),
    )
    assert.equal(scanned(await kafka.settled(store.search.storedAt(position)), position).topic, 'split')
    assert.equal(messages.topicAt(position), 'whole')
    assert.equal(scanned(await kafka.settled(store.search.recordAt(position)), position).topic, 'whole')
  })

  it('are copied without a trace of their batch, as is a forged record with its flag', async (t) => {
    const kafka = await opened(t)
    const { store } = kafka.test.broker
    const { retry } = kafka.test.broker.feature(rocketmqModel)
    await send(kafka, 'whole', batchOf(['a', { key: 'k', value: 'b' }], { producerId: 1 }))
    const [, inner = assert.fail()] = await read(kafka, 'whole', 32)
    const forged = { ...inner, commitLogOffset: store.log.end + 88, sysFlag: MessageSysFlag.INNER_BATCH }
    await send(kafka, 'split', batchOf([{ value: encodeMessage(forged) }]))
    for (const { commitLogOffset: physicalOffset } of [inner, forged])
      await kafka.settled(
        retry.sendBack({
          group: 'g',
          physicalOffset,
          delayLevel: -1,
          reconsumeTimesMax: 3,
          isUnitMode: false,
        }),
      )
    const letters = await kafka.test.messages('%DLQ%g')
    assert.equal(letters.length, 2)
    for (const { body, properties, sysFlag } of letters) {
      assert.deepEqual([String(body), sysFlag, properties.get('RETRY_TOPIC')], ['b', 0, 'whole'])
      assert.doesNotMatch([...properties.keys()].join(), /INNER|TERN_KEYS|TERN_PID/)
    }
  })

  it('are not inflated for each read if their readers need more than the cache [sweep]', async (t) => {
    const kafka = await TestKafka.open(t, { store, form: 'whole' })
    const { broker, clock } = kafka.test
    const { queues, reader } = broker.store
    const [queueCount, readCount] = [48, 10]
    kafka.test.topic('wide', queueCount)
    const batch = batchOf(Array(100).fill('x'.repeat(10_000)), { compression: 'snappy' })
    await kafka.ask(PRODUCE, produceOf('wide', Array(queueCount).fill(batch)))
    const { mock } = t.mock.method(optionalCodec('snappy') ?? assert.fail(), 'decompress')
    const reads = queues.allOf('wide').map(async (queue) => {
      for (let queueOffset = 0; queueOffset < readCount; ) {
        const status = reader.read(queue, { queueOffset, countMax: 1, bytesMax: MIB, filter: undefined })
        queueOffset += reader.count
        await (status === 'loading' ? reader.load() : new Promise<void>((done) => clock.endOfTurn(done)))
      }
    })
    await kafka.settled(Promise.all(reads))
    assert.ok(mock.callCount() < 2 * queueCount, `${mock.callCount()} times`)
  })

  it('stay the same when others are removed from their batch', async (t) => {
    const kafka = await opened(t)
    const { log, search } = kafka.test.broker.store
    for (const [producerId, compression] of COMPRESSIONS.entries()) {
      const position = log.end
      await send(
        kafka,
        'whole',
        batchOf(fc.sample(record, { seed: 1, numRuns: 6 }), { compression, producerId }),
      )
      const stored = scanned(await kafka.settled(search.storedAt(position)), position)
      const all = [...messagesOf(stored)]
      const odd = scanned(
        filterBatchRecord(stored, (offset) => offset % 2 === 1),
        position,
      )
      assert.deepEqual([...messagesOf(odd)], [all[1], all[3], all[5]])
      const one = scanned(
        filterBatchRecord(odd, (offset) => offset % 3 === 0),
        position,
      )
      assert.deepEqual([one.count, ...messagesOf(one)], [6, all[3]])
      assert.equal(
        filterBatchRecord(one, (offset) => offset % 2 === 0),
        undefined,
      )
    }
  })
})
