import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CHECKSUM_BLOCK_BYTES } from '../files/read-check.ts'
import { type TestMessage, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'
import { LOG_BLOCK_BYTES } from './log-reader.ts'

const KIB = 1024
const MIB = 1024 * KIB

type Message = TestMessage & { readonly queueId: number; readonly body: string }

function messagesOf(count: number, bytes: number, placeOf: (index: number) => [string, number]): Message[] {
  return Array.from({ length: count }, (_, index) => {
    const [topic, queueId] = placeOf(index)
    return { topic, queueId, body: String(index).padEnd(bytes, '-') }
  })
}

/** Stores messages, restarts, and reads all but those of the topic `other`, queue by queue. */
async function costOf(t: TestContext, hotDistanceBytes: number, messages: readonly Message[]) {
  const base = testSettings({
    commitLogFileBytes: 16 * MIB,
    consumeQueueFileBytes: 20 * KIB,
    cacheBytesMax: 4 * MIB,
  })
  const settings = { ...base, readLimits: { ...base.readLimits, hotDistanceBytes } }
  const first = new TestStore(testHost(), settings)
  first.store.open()
  for (const message of messages) await first.send(message)
  await first.store.close()
  const test = new TestStore(first.host, settings)
  const { log, queues, reader } = test.store
  test.store.open()
  const wanted = messages.filter(({ topic }) => topic !== 'other')
  const read = new Set(wanted.map(({ queueId, topic }) => queues.existing(topic, queueId) ?? assert.fail()))
  const reads = [t.mock.method(log.files, 'readRaw'), t.mock.method(log.files, 'readRawSync')]
  const checks = t.mock.method(log.files.check ?? assert.fail(), 'verify')
  const loads = t.mock.method(reader, 'load')
  for (const { queueId, topic } of read) {
    const own = wanted.filter((each) => each.topic === topic && each.queueId === queueId)
    assert.deepEqual(
      await test.bodies(topic, queueId),
      own.map(({ body }) => body),
    )
  }
  const sizes = reads.flatMap(({ mock }) => mock.calls.map((call) => call.arguments[0].length))
  // a record that has not matched the log's checksums gets a second pass, for its own checksum
  assert.ok(checks.mock.calls.every(({ result }) => result === 'intact'))
  const checkedBytes = checks.mock.calls.reduce((sum, call) => sum + call.arguments[0].length, 0)
  await test.store.close()
  const readBytes = sizes.reduce((sum, size) => sum + size, 0)
  const memories = new Set(reads.flatMap(({ mock }) => mock.calls.map((call) => call.arguments[0].buffer)))
  return {
    memoryCount: memories.size,
    readBytes,
    checkedBytes,
    readCount: sizes.length,
    loadCount: loads.mock.callCount(),
  }
}

for (const [way, hotDistanceBytes] of [
  ['synchronously', 1024 * MIB],
  ['asynchronously', 0],
] as const)
  describe(`a backlog that is read ${way}`, () => {
    it('costs at most 8 times the size of a topic with 1 % of the log, with several ranges per load', async (t) => {
      const other = { topic: 'other', queueId: 0, body: '-'.repeat(110 * KIB) }
      const messages = messagesOf(64, KIB, (index) => ['T', index % 4]).flatMap((each) => [each, other])
      const { loadCount, readBytes } = await costOf(t, hotDistanceBytes, messages)
      assert.ok(readBytes <= 8 * 64 * KIB, `${readBytes} bytes`)
      assert.ok(loadCount <= 64 / 4, `${loadCount} loads`)
    })

    it('shares blocks between the queues of a dense topic', async (t) => {
      const cost = await costOf(
        t,
        hotDistanceBytes,
        messagesOf(448, KIB, (index) => ['T', index % 32]),
      )
      assert.equal(cost.readCount, 4)
      assert.equal(cost.readBytes, 4 * LOG_BLOCK_BYTES)
    })

    it('does not load a block for each record of many queues that exceed the cache [sweep]', async (t) => {
      const messages = messagesOf(1280, 4 * KIB, (index) => ['T', index % 32])
      const { readBytes } = await costOf(t, hotDistanceBytes, messages)
      assert.ok(readBytes <= 1280 * (LOG_BLOCK_BYTES / 6), `${readBytes} bytes`)
    })

    if (hotDistanceBytes === 0)
      it('shares blocks between queues of big records that are read in step', async (t) => {
        const cost = await costOf(
          t,
          hotDistanceBytes,
          messagesOf(128, 16 * KIB, (index) => ['T', index % 32]),
        )
        assert.ok(cost.readCount < 128 / 2, `${cost.readCount} reads`)
      })

    it('reuses the memory of earlier reads', async (t) => {
      const messages = messagesOf(24, 400 * KIB, (index) => ['T', index % 4])
      const { memoryCount } = await costOf(t, hotDistanceBytes, messages)
      assert.ok(memoryCount <= 8, `${memoryCount} buffers`)
    })

    it('shares blocks between many small topics', async (t) => {
      const { readCount } = await costOf(
        t,
        hotDistanceBytes,
        messagesOf(448, KIB, (index) => [`T${index % 64}`, 0]),
      )
      assert.ok(readCount < 448 / 5, `${readCount} reads`)
    })

    for (const [count, bytes] of [
      [64, 16 * KIB],
      [16, 100 * KIB],
      [8, 200 * KIB],
      [8, MIB],
    ] as const)
      it(`reads and checks records of ${bytes} bytes from four queues once`, async (t) => {
        const cost = await costOf(
          t,
          hotDistanceBytes,
          messagesOf(count, bytes, (index) => ['T', index % 4]),
        )
        assert.equal(cost.readCount, count)
        assert.ok(cost.readBytes <= count * (bytes + 2 * CHECKSUM_BLOCK_BYTES), `${cost.readBytes} bytes`)
        assert.equal(cost.checkedBytes, cost.readBytes)
      })
  })
