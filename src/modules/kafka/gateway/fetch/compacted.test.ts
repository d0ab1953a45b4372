import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { BatchAt, BatchFlag, COMPRESSIONS } from '../../../../protocol/batch/batch-layout.ts'
import { batchOf, produceOf } from '../../test-kit/test-batches.ts'
import { fetchedBatches, fetchedRecords, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { PRODUCE } from '../produce/produce-api.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { Fetch } from './fetch-api.ts'

const CONFIGS = {
  'cleanup.policy': 'compact',
  'segment.ms': '1000',
  'min.cleanable.dirty.ratio': '0.001',
  'delete.retention.ms': '0',
}

async function opened(t: TestContext, isWhole: boolean): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, { store: { commitLogFileBytes: 1024 * 1024, index: undefined } })
  const configs = Object.entries({ ...CONFIGS, 'ternmq.whole.batches': String(isWhole) })
  await kafka.ask(CreateTopics, {
    topics: [{ name: 'T', configs: configs.map(([name, value]) => ({ name, value })) }],
  })
  return kafka
}

describe('a fetch from a compacted topic', () => {
  for (const compression of [undefined, ...COMPRESSIONS])
    it(`soon gets one record per key: ${compression ?? 'single records'}`, async (t) => {
      const kafka = await opened(t, compression !== undefined)
      const options = { compression: compression ?? 'none' } as const
      const updates = batchOf(
        Array.from({ length: 100 }, (_, i) => ({ key: `k${i % 10}`, value: `v${i}` })),
        options,
      )
      const last = batchOf([{ key: 'last', value: 'v' }], options)
      for (const batch of [updates, updates, last]) await kafka.ask(PRODUCE, produceOf('T', [batch]))
      await kafka.test.clock.advance(11_000)
      const [partition] = partitionsOf(await kafka.ask(Fetch, fetchOf('T', [0])))
      assert.deepEqual(
        fetchedRecords(partition).map(({ offset }) => offset),
        Array.from({ length: 11 }, (_, i) => 190 + i),
      )
      if (!compression) return
      assert.ok(Buffer.concat(partition?.records ?? []).includes(last.subarray(BatchAt.CRC)))
      for (const { attributes } of fetchedBatches(partition))
        assert.equal(COMPRESSIONS[attributes & BatchFlag.COMPRESSION_MASK], compression)
    })

  it('gets nothing of a deleted key, whatever the stored form of its values was', async (t) => {
    const kafka = await opened(t, true)
    await kafka.test.send({ topic: 'T', body: 'single', properties: { KEYS: 'a' } })
    await kafka.ask(
      PRODUCE,
      produceOf('T', [
        batchOf([
          { key: 'b', value: '' },
          { key: 'a', value: null },
        ]),
      ]),
    )
    for (const offsets of [[1, 2], [1]]) {
      await kafka.test.clock.advance(11_000)
      const [partition] = partitionsOf(await kafka.ask(Fetch, fetchOf('T', [0])))
      assert.deepEqual(
        fetchedRecords(partition).map(({ offset }) => offset),
        offsets,
      )
    }
  })
})
