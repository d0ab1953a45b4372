import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { NEW_BUFFERS } from '../../../../base/buffers.ts'
import { batchOf, produceOf } from '../../test-kit/test-batches.ts'
import { requestFrame } from '../../test-kit/test-client.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { REQUEST_BYTES_MAX, RequestSplitter } from '../codec/request-splitter.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { PRODUCE, type ProduceResponse } from './produce-api.ts'

const MIB = 1024 * 1024
const oversized = (): Buffer => Buffer.alloc(REQUEST_BYTES_MAX + 1)

async function opened(
  t: TestContext,
  options: Parameters<typeof TestKafka.open>[1] = {},
): Promise<TestKafka> {
  const store = { commitLogFileBytes: 8 * MIB, tailBytesMax: 16 * MIB }
  const kafka = await TestKafka.open(t, { ...options, store })
  kafka.test.topic('orders')
  return kafka
}

/** Has 20 batches for partition 0. */
function largeRequest(acks = -1): ReturnType<typeof produceOf> {
  const records = batchOf([{ value: Buffer.alloc(1_000_000) }])
  const partitions = Array.from({ length: 20 }, () => ({ index: 0, records }))
  return { acks, timeoutMs: 30_000, topics: [{ name: 'orders', partitions }] }
}

/** Offsets, or negative error codes. */
function outcomesOf({ topics }: ProduceResponse): number[] {
  return topics.flatMap(({ partitions }) => partitions.map((each) => -each.errorCode || each.baseOffset))
}

function partsOf(chunks: readonly Buffer[]): unknown[] {
  const splitter = new RequestSplitter(NEW_BUFFERS)
  const parts: unknown[] = []
  for (const chunk of chunks)
    for (splitter.push(chunk); splitter.next(); ) {
      const { part } = splitter
      if (part?.kind === 'batch') parts.push([part.index, part.sentBytes, part.records.toString('hex', 0, 2)])
      else if (part?.kind !== 'skipped') parts.push(part)
    }
  assert.equal(splitter.restBytes, 0)
  return parts
}

describe('a Produce request above 16 MiB', () => {
  it('is read in each version, wherever it is cut', () => {
    const request = { transactionalId: 'tx', acks: -1, timeoutMs: 7, topics: [] }
    const topics = [
      {
        name: 'a',
        partitions: [
          { index: 3, records: Buffer.of(1, 2) },
          { index: 4, records: oversized() },
        ],
      },
      { name: '', partitions: [] },
      { name: 'é', partitions: [{ index: 5, records: null }] },
    ]
    for (let version = PRODUCE.versionMin; version <= PRODUCE.versionMax; version++) {
      const frame = requestFrame(PRODUCE, { ...request, topics }, { version, correlationId: 9 })
      const expected = [
        { kind: 'head', version, correlationId: 9, clientId: 'test', request },
        { kind: 'topic', name: 'a' },
        [3, 2, '0102'],
        [4, REQUEST_BYTES_MAX + 1, '0000'],
        { kind: 'topic', name: '' },
        { kind: 'topic', name: 'é' },
        [5, 0, ''],
        { kind: 'end' },
      ]
      for (let at = -30; at < 130; at++)
        assert.deepEqual(partsOf([frame.subarray(0, at), frame.subarray(at)]), expected)
      frame.writeInt32BE(frame.length - 5)
      assert.throws(() => partsOf([frame]), /ends within a field/)
    }
  })

  it('is stored in order with the requests around it [sweep]', async (t) => {
    const commits: (() => void)[] = []
    const kafka = await opened(t, { barrier: (callback) => commits.push(callback) })
    const small = produceOf('orders', [batchOf(['a'])])
    void kafka.client.ask(CreateTopics, { topics: [{ name: 'first' }] })
    const asked = [small, largeRequest(), small].map((request) => kafka.client.ask(PRODUCE, request))
    await kafka.test.clock.advance(60_000)
    commits[0]?.()
    assert.deepEqual((await kafka.settled(Promise.all(asked))).flatMap(outcomesOf), [...Array(22).keys()])
    assert.equal(kafka.budget.memory.usedBytes, 0)
  })

  it('gets an error for an oversized batch, and at a follower for each [sweep]', async (t) => {
    const kafka = await opened(t)
    const request = produceOf('orders', [oversized(), batchOf(['a'])])
    assert.deepEqual(outcomesOf(await kafka.ask(PRODUCE, request)), [-ErrorCode.MESSAGE_TOO_LARGE, 0])
    kafka.cluster.isLeader = false
    assert.deepEqual(
      outcomesOf(await kafka.ask(PRODUCE, request)),
      Array(2).fill(-ErrorCode.NOT_LEADER_OR_FOLLOWER),
    )
  })

  it('passes a quota as a whole, or not at all [sweep]', async (t) => {
    const kafka = await opened(t)
    kafka.test.broker.quotas.setRules('send topic:orders 1000B/s')
    const first = await kafka.ask(PRODUCE, largeRequest())
    assert.deepEqual([outcomesOf(first), first.throttleTimeMs], [[...Array(20).keys()], 10_000])
    const second = await kafka.ask(PRODUCE, { ...largeRequest(), timeoutMs: 2000 })
    assert.deepEqual(outcomesOf(second), Array(20).fill(-ErrorCode.REQUEST_TIMED_OUT))
  })

  it('has its timeout for the replicas, however slowly it arrives', async (t) => {
    const kafka = await opened(t)
    const { broker, clock } = kafka.test
    const stored = (end: number) => broker.store.confirmUncopied(end)
    const rule = { waits: true, stored, lacksSlaves: false, copiedEnd: () => 0 }
    broker.store.copyRule = rule
    const write = t.mock.method(kafka.client.connection, 'write', () => true)
    const asked = kafka.client.ask(
      PRODUCE,
      produceOf('orders', [oversized(), batchOf(['a'])], { timeoutMs: 10_000 }),
    )
    const frame = write.mock.calls[0]?.arguments[0] as Buffer
    write.mock.restore()
    kafka.client.connection.write(frame.subarray(0, MIB))
    await clock.advance(15_000)
    kafka.client.connection.write(frame.subarray(MIB))
    await clock.advance(8000)
    rule.copiedEnd = () => broker.store.log.end
    assert.deepEqual(outcomesOf(await kafka.settled(asked)), [-ErrorCode.MESSAGE_TOO_LARGE, 0])
  })

  it('has no response with acks=0, and closes the connection after an error [sweep]', async (t) => {
    const kafka = await opened(t)
    kafka.client.tell(PRODUCE, largeRequest(0))
    assert.deepEqual(outcomesOf(await kafka.ask(PRODUCE, produceOf('orders', [batchOf(['a'])]))), [20])
    kafka.client.tell(PRODUCE, produceOf('orders', [oversized()], { acks: 0 }))
    await kafka.until(() => kafka.client.isClosed)
  })

  it('may arrive slowly, and frees its memory if its client stalls [sweep]', async (t) => {
    const kafka = await opened(t)
    const frame = requestFrame(PRODUCE, produceOf('orders', [batchOf(['a']), oversized()]))
    for (let at = 0; at < 8 * MIB; at += 2 * MIB) {
      kafka.client.connection.write(frame.subarray(at, at + 2 * MIB))
      await kafka.test.clock.advance(20_000)
    }
    assert.equal(kafka.client.isClosed, false)
    await kafka.test.clock.advance(60_000)
    assert.deepEqual([kafka.client.isClosed, kafka.budget.memory.usedBytes], [true, 0])
  })
})

describe('a small Produce request', () => {
  const requestOf = (count: number): ReturnType<typeof produceOf> => {
    const partitions = Array(count - 1).fill({ index: 0, records: batchOf(['a']) })
    const topics = [partitions, partitions.slice(0, 1)].map((partitions) => ({ name: 'orders', partitions }))
    return { acks: -1, timeoutMs: 30_000, topics }
  }

  it('is read in parts above 10,000 batches', () => {
    for (const version of [PRODUCE.versionMin, PRODUCE.versionMax]) {
      const frames = [10_000, 10_001, 1].map((count) => requestFrame(PRODUCE, requestOf(count), { version }))
      const bytes = Buffer.concat(frames)
      for (const at of [0, -1000]) {
        const parts = partsOf([bytes.subarray(0, at), bytes.subarray(at)])
        assert.deepEqual([parts[0], parts.length, parts.at(-1)], [undefined, 10_007, undefined])
      }
    }
  })

  it('is then stored in order with the requests around it', async (t) => {
    const kafka = await opened(t)
    const asked = [2, 10_001, 2].map((count) => kafka.client.ask(PRODUCE, requestOf(count)))
    assert.deepEqual((await kafka.settled(Promise.all(asked))).flatMap(outcomesOf), [...Array(10_005).keys()])
    assert.equal(kafka.budget.memory.usedBytes, 0)
  })
})
