import assert from 'node:assert/strict'
import { it } from 'node:test'
import { WorkSlices } from '#ternmq/base/work-slices.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafka } from '#ternmq/modules/kafka/test-kit/test-kafka.ts'
import { filterBatchRecord } from '#ternmq/protocol/batch/batch-rewrite.ts'
import { recordsIn } from '#ternmq/protocol/message/record-scan.ts'
import { CompactedReads } from '#ternmq/replication/segments/compacted-reads.ts'
import { emptyPart, type RecordPart } from '#ternmq/store/copy/record-source.ts'

it('the copies of a compacted batch are joined to their common values and all tombstones', async (t) => {
  const kafka = await TestKafka.open(t)
  const { policies, store } = kafka.test.broker
  kafka.test.topic('T', 1)
  policies.set('T', new Map([['ternmq.whole.batches', 'true']]))
  const sent = ['1', '2', null, '3'].map((value, index) => ({ key: `k${index}`, value }))
  await kafka.ask(PRODUCE, produceOf('T', [batchOf(sent, { compression: 'gzip' })]))
  const [batch = assert.fail()] = recordsIn((await kafka.settled(store.search.storedAt(0))) ?? assert.fail())
  const only = (...offsets: number[]): RecordPart => {
    const records = filterBatchRecord(batch, (offset) => offsets.includes(offset)) ?? Buffer.alloc(0)
    return { kind: 'records', next: 4, records }
  }
  const join = (...parts: RecordPart[]): Promise<RecordPart> => {
    const readers = parts.map((part) => async () => ({ ...part, version: '' }))
    const reads = new CompactedReads(readers, new WorkSlices(store.clock))
    return kafka.settled(reads.read({ topic: 'T', queueId: 0, from: 0, end: 4 }))
  }
  assert.deepEqual(await join(only(0, 3), only(1, 2, 3)), only(2, 3))
  assert.deepEqual(await join(only(), only(0, 1, 2, 3)), only(2))
  assert.deepEqual(await join(only(), only(0, 1)), only())
  assert.deepEqual(await join(emptyPart('waiting', 1), only(1, 3)), only(1, 3))
})
