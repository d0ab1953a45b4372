import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { largestChange } from '../../broker/test-kit/test-queues.ts'
import { TestStomp } from './test-kit/test-stomp.ts'

const Q = '/queue/q'
const BODIES = Array.from({ length: 10_000 }, (_, index) => String(index))

describe('very many unacknowledged messages of a STOMP client', () => {
  for (const how of ['disconnect', 'UNSUBSCRIBE', 'NACK', 'ACK'] as const)
    it(`are settled in slices and in order at ${how}`, async (t) => {
      const stomp = await TestStomp.open(t)
      const client = await stomp.subscriber(Q, { ack: 'client', 'activemq.prefetchSize': BODIES.length })
      client.publish(Q, BODIES)
      await stomp.clock.advance(1000)
      assert.deepEqual(client.take(), BODIES)
      const { queues } = stomp.test.broker
      const queue = queues.find('/', 'q') ?? assert.fail()
      const largest = largestChange(stomp.clock, () => queues.statusOf(queue).unacked)
      if (how === 'disconnect') client.connection.destroy()
      else if (how === 'UNSUBSCRIBE') client.send(how, { id: 's' })
      else {
        client.settle(how, '9999', { receipt: 'first' })
        client.send('DISCONNECT', { receipt: 'second' })
        await stomp.clock.advance(1000)
        const replies = client.take().filter((line) => !/^\d/.test(line))
        assert.deepEqual(replies, ['RECEIPT first', 'RECEIPT second', 'closed'])
      }
      await stomp.clock.advance(1000)
      assert.ok(largest() < 6000, `${largest()} in one turn`)
      const other = await stomp.subscriber(Q)
      await stomp.expect(other, ...(how === 'ACK' ? [] : BODIES))
    })
})
