import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { largestChange } from '../../../broker/test-kit/test-queues.ts'
import { TestAmqp10 } from './test-kit/test-amqp10.ts'
import { consuming, flow, frame, transfer, valued } from './test-kit/test-frames.ts'

async function holding(t: TestContext) {
  const amqp = await TestAmqp10.open(t)
  const client = await amqp.connect()
  for (let id = 0; id < 9000; id++) {
    client.write(transfer(id, valued('x'), { isSettled: true }))
    if (id % 100 === 0) await amqp.clock.advance(10)
  }
  client.write(consuming(1, ['source', 'q']), flow(1, 9000))
  await amqp.clock.advance(1000)
  client.take()
  return { amqp, client }
}

test('a disposition of very many deliveries is handled in slices', async (t) => {
  const { amqp, client } = await holding(t)
  const largest = largestChange(amqp.clock, () => amqp.test.broker.queues.totals.acked)
  client.write(frame('disposition', [true, 1, 8999, false, ['accepted']]))
  await amqp.expect(client, 'disposition 1..8999 accepted')
  assert.deepEqual([amqp.counts, largest()], [[0, 1], 4096])
})

test('a detach returns very many deliveries in slices, and a late disposition settles none', async (t) => {
  const { amqp, client } = await holding(t)
  const largest = largestChange(amqp.clock, () => amqp.counts[1] ?? 0)
  client.write(frame('detach', [1, true]), frame('disposition', [true, 8999, 8999, true, ['accepted']]))
  await amqp.expect(client, 'detach')
  assert.deepEqual([amqp.counts, largest()], [[9000, 0], 4096])
})
