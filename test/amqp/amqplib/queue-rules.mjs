// The rules that protect messages, and policies that change while a queue is in use.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { becomes, bodiesOf, forBothTypes, QUORUM } from './scene.mjs'

const UNLIMITED = { ...QUORUM, 'x-delivery-limit': -1 }

function setPolicy(s, queue, definition) {
  const path = `policies/%2F/${queue}`
  return definition
    ? s.broker.api('PUT', path, { pattern: `^${queue}$`, definition })
    : s.broker.api('DELETE', path)
}

export const queueRuleChecks = {
  ...forBothTypes('new-ttl-spares-backlog', async (s, type) => {
    const queue = await s.queue(type, 'ab')
    await setPolicy(s, queue, { 'message-ttl': 0 })
    await s.counts(queue, 2)
    await s.send(queue, 'c')
    const consumer = await s.consume(queue, { prefetch: 2 })
    await consumer.has(['a', 'b'])
    await s.counts(queue, 0)
  }),

  ...forBothTypes('old-ttl-outlasts-policy', async (s, type) => {
    const queue = await s.queue(type)
    await setPolicy(s, queue, { 'message-ttl': 1500 })
    await s.counts(queue, 0)
    await s.send(queue, 'a')
    await setPolicy(s, queue, undefined)
    await s.channel.checkQueue(queue)
    await s.send(queue, 'b')
    await s.holds(queue, ['b'])
  }),

  async 'ack-timeout-changes'(s) {
    const [raised, lowered] = [await s.queue({}, 'a'), await s.queue({}, 'b')]
    await setPolicy(s, raised, { 'consumer-timeout': 3000 })
    await s.consume(raised)
    await setPolicy(s, raised, { 'consumer-timeout': 3_600_000 })
    await s.consume(lowered)
    await setPolicy(s, lowered, { 'consumer-timeout': 5000 })
    await s.holds(lowered, ['b'])
    await s.counts(raised, 0)
    assert.match(
      s.closes.join(),
      /^406 0\.0 PRECONDITION_FAILED - delivery acknowledgement on channel 3 timed out.* 5000 ms/,
    )
  },

  async 'requeue-without-limit'(s) {
    const queue = await s.queue(UNLIMITED, 'abc')
    const got = []
    while (got.length < 5) {
      got.push(await s.next(queue))
      s.channel.nack(got.at(-1))
      await s.counts(queue, 3)
    }
    assert.deepEqual(bodiesOf(got), [...'abcab'])
    // the messages of a closed channel keep their places
    const { channel, has } = await s.consume(queue, { prefetch: 1 })
    await has(['c'])
    await channel.close()
    await s.holds(queue, [...'cab'])
  },

  async 'crash-loop'(s) {
    const queue = await s.queue({ ...QUORUM, 'x-delivery-limit': 1 })
    for (let count = 0; count < 2500; count++) s.channel.sendToQueue(queue, Buffer.from(`${count}`))
    await s.channel.waitForConfirms()
    for (const left of [2500, 500]) {
      const connection = await s.connect()
      const { messages } = await s.consume(queue, { channel: await s.newChannel(connection) })
      await becomes(() => messages.length, 2000)
      await s.counts(queue, 500)
      s.drop(connection)
      await becomes(() => s.channel.checkQueue(queue), { queue, messageCount: left, consumerCount: 0 })
    }
  },

  async 'held-message-is-a-use'(s) {
    const queue = await s.queue({ ...QUORUM, 'x-expires': 1000 }, 'ab')
    const message = await s.next(queue)
    // RabbitMQ looks for unused queues every 5 s, and each request would count as a use
    await sleep(7000)
    assert.equal((await s.channel.checkQueue(queue)).messageCount, 1)
    s.channel.ack(message)
    const names = async () => (await s.broker.api('GET', 'queues/%2F')).map(({ name }) => name)
    await becomes(async () => (await names()).includes(queue), false)
  },

  async 'held-dead-letters-count'(s) {
    const queue = await s.queue({
      ...{ ...QUORUM, 'x-max-length': 3, 'x-overflow': 'reject-publish' },
      ...{ 'x-dead-letter-exchange': `${s.name}.missing`, 'x-dead-letter-strategy': 'at-least-once' },
    })
    for (const body of 'abcd') {
      await s.send(queue, body)
      s.channel.reject(await s.next(queue), false)
    }
    await becomes(async () => (await s.broker.api('GET', `queues/%2F/${queue}`)).messages_dlx, 4)
    await assert.rejects(s.send(queue, 'e'), /nacked/)
  },
}
