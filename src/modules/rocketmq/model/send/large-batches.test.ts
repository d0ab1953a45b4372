import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { NEW_BUFFERS } from '../../../../base/buffers.ts'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { DEDUP_KEY } from '../../../../protocol/message/message-properties.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import type { BatchResult } from './batch-waiters.ts'
import type { WholeMessage } from './sends.ts'

const COUNT = 5000
const FILE_BYTES = 4 * 1024 * 1024
const peer = { id: 1, address: '10.0.0.1:4000' }

/** @param t closes the broker; undefined for one that is killed */
function setUp(t: TestContext | undefined, options: Parameters<typeof ModuleFixture.open>[0] = {}) {
  const test = ModuleFixture.open({
    ...options,
    store: {
      commitLogFileBytes: FILE_BYTES,
      consumeQueueFileBytes: 20 * 100_000,
      index: { slotCount: 1000, entryCount: 100_000 },
      ...options.store,
    },
  })
  t?.after(() => test.close())
  test.topic('orders', 2)
  const results: BatchResult[] = []
  const send = (messages: readonly WholeMessage[], from = peer) =>
    test.broker
      .feature(rocketmqModel)
      .sends.sendBatch(
        messages,
        { topic: 'orders', queueId: 1, peer: from },
        { batchAppended: (result) => results.push(result) },
      )
  const ended = (work: Promise<unknown> | undefined) =>
    test.clock.advanceUntilSettled(work ?? Promise.reject(new Error('not a large batch')), 1000)
  return { test, results, send, ended }
}

/** Every third message has no unique key, so that the layout of the properties changes. */
function messages(name: string, count = COUNT): WholeMessage[] {
  return Array.from({ length: count }, (_, index) => {
    const properties = new Map([['TAGS', `tag${index % 5}`]])
    if (index % 3 > 0) properties.set('UNIQ_KEY', `${name}${index}`)
    return { body: Buffer.from(`${name}${index}`), properties }
  })
}

describe('a large batch', () => {
  for (const [appendsCrc, address] of [
    [false, '10.0.0.1:4000'],
    [true, 'fd00::1:4000'],
  ] as const) {
    it(`is stored in one piece, after the messages that were sent meanwhile (${address})`, async (t) => {
      const { test, results, send, ended } = setUp(t, { store: { appendsCrc } })
      const stored = send(messages('a'), { id: 1, address })
      let others = 0
      const sendOther = (): void => {
        if (test.broker.counters.put > others) return
        test.put({
          topic: 'orders',
          queueId: 1,
          body: 'other',
          properties: { TAGS: 'x', own: `${others++}` },
        })
        test.clock.endOfTurn(sendOther)
      }
      sendOther()
      await ended(stored)
      await test.clock.advance(10)
      assert(others >= 3, `${others} turns`)
      const found = await test.messages('orders', 1)
      assert.equal(found.length, others + COUNT)
      assert.deepEqual(
        [results.length, results[0]?.outcome, results[0]?.queueId, results[0]?.queueOffset],
        [1, 'stored', 1, others],
      )
      const { store } = test.broker
      const queue = store.queues.existing('orders', 1)
      const record = new RecordScan()
      for (const [index, { body, properties }] of found.slice(others).entries()) {
        assert.deepEqual([`${body}`, properties.get('TAGS')], [`a${index}`, `tag${index % 5}`])
        assert.deepEqual([properties.has('own'), properties.has('__CRC32#')], [false, appendsCrc])
        const offset = results[0]?.physicalOffsets[index] ?? -1
        const bytes = store.recordAt(offset) ?? Buffer.alloc(0)
        assert.equal(record.read(bytes, 0, bytes.length, offset), 'message', record.reason)
        assert.equal(record.queueOffset, others + index)
        assert.equal(record.storeTimestampMs, found[others]?.storeTimestamp)
        assert(record.storeTimestampMs >= (found[0]?.storeTimestamp ?? Number.NaN))
        const entry = queue?.entrySync(others + index)
        assert.equal(entry?.tagsCode, queue?.entrySync(others + (index % 5))?.tagsCode)
      }
      assert.equal(new Set(found.map(({ properties }) => properties.get('UNIQ_KEY'))).size, found.length)
      assert.equal(test.broker.counters.put, found.length)
    })
  }

  it('follows an earlier one, and begins a new file if it does not fit [sweep]', async (t) => {
    const { test, results, send, ended } = setUp(t)
    const names = ['a', 'b', 'c', 'd', 'e', 'f']
    await ended(Promise.all(names.map((name) => send(messages(name)))))
    await test.clock.advance(10)
    const expected = names.flatMap((name) => messages(name).map(({ body }) => `${body}`))
    assert.deepEqual(await test.bodies('orders', 1), expected)
    assert(results.some(({ physicalOffsets }) => physicalOffsets[0] === FILE_BYTES))
  })

  it('is refused as a whole if its last message is invalid, and does not hold up the next one [sweep]', async (t) => {
    const { test, results, send, ended } = setUp(t)
    const refused = assert.rejects(send([...messages('a'), { body: Buffer.alloc(0) }]) ?? Promise.resolve(), {
      kind: 'badBody',
    })
    await ended(Promise.all([refused, send(messages('b'))]))
    await test.clock.advance(10)
    assert.deepEqual([results.length, (await test.bodies('orders', 1)).length], [1, COUNT])
  })

  const changes: Record<string, (test: ModuleFixture) => void> = {
    topicNotExist: (test) => test.broker.deletions.deleteTopic('orders'),
    notWritable: (test) => void test.broker.store.close(),
  }
  for (const [kind, change] of Object.entries(changes)) {
    it(`stores nothing and returns its memory if the answer becomes ${kind} meanwhile`, async (t) => {
      const { test, results, send, ended } = setUp(t)
      const release = t.mock.method(test.broker.store.log.tail, 'takeBack', NEW_BUFFERS.release)
      const lend = test.broker.store.log.tail.lend.bind(test.broker.store.log.tail)
      t.mock.method(test.broker.store.log.tail, 'lend', (bytes: number) => {
        test.clock.endOfTurn(() => change(test))
        return lend(bytes)
      })
      await assert.rejects(ended(send(messages('a'))), { kind })
      assert.deepEqual([results.length, test.broker.store.log.end, release.mock.callCount()], [0, 0, 1])
    })
  }

  it('leaves nothing behind if the disk refuses it, and is complete after a kill [sweep]', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const { test, results, send, ended } = setUp(undefined, { host: testHost(disk, clock) })
    await test.send({ topic: 'orders', queueId: 1, body: 'before' })
    const endFault = disk.fail(({ path, kind }) => kind === 'write' && path.includes('/commitlog/'), 'ENOSPC')
    await ended(send(messages('a')))
    await clock.advance(10)
    endFault()
    await clock.advance(15_000)
    await ended(send(messages('b')))
    await clock.advance(10)
    assert.deepEqual(
      [results[0]?.outcome, results[1]?.outcome, results[1]?.queueOffset],
      ['notWritable', 'stored', 1],
    )
    const next = setUp(t, { host: testHost(disk.afterProcessKill(), new VirtualClock(clock.nowMs())) })
    assert.deepEqual(await next.test.bodies('orders', 1), [
      'before',
      ...messages('b').map(({ body }) => `${body}`),
    ])
  })

  it('is deduplicated if it has keys', async (t) => {
    const { test, results, send, ended } = setUp(t, { settings: { dedupWindowMs: 60_000 } })
    await ended(send(messages('a', 2000)))
    const keyed = messages('b', 2000).map(({ body }, index) => ({
      body,
      properties: new Map([[DEDUP_KEY, `${index % 1500}`]]),
    }))
    await send(keyed)
    await test.clock.advance(10)
    assert.deepEqual([results.length, (await test.bodies('orders', 1)).length], [2, 3500])
  })
})
