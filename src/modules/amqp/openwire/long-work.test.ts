import assert from 'node:assert/strict'
import { test } from 'node:test'
import { largestChange } from '../../../broker/test-kit/test-queues.ts'
import { TestOpenWire } from './test-kit/test-openwire.ts'

test('an ack of very many messages is handled in slices', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  for (let left = 10_000; left > 0; left--) client.send('q', 'x')
  client.consume('q', { prefetch: 10_000 })
  await site.clock.advance(1000)
  client.take()
  const { totals } = site.test.broker.queues
  const largest = largestChange(site.clock, () => totals.acked)
  client.ack(client.messages.slice(1), { needsResponse: true })
  await site.expect(client, 'ok')
  assert.deepEqual([totals.acked, largest()], [9999, 4096])
})
