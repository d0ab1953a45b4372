import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { QUORUM } from './scene.mjs'

export const restartChecks = {
  async 'kill-9'(s) {
    const exchange = await s.exchange('topic')
    const queue = await s.queue({ ...QUORUM, 'x-max-length': 3 })
    const [classic, deleted] = [await s.boundQueue(exchange, 'after'), await s.queue()]
    const exclusive = await s.channel.assertQueue('', { exclusive: true })
    await s.channel.bindQueue(queue, exchange, '#')
    await s.channel.deleteQueue(deleted)
    for (const body of 'ab') await s.publish(exchange, 'before', body, { persistent: true })
    s.channel.ack(await s.next(queue))
    await s.next(queue)
    await s.publish(exchange, 'before', 'c', { persistent: true })

    await pause(s.traits.newQueueDurableAfterMs)
    await s.broker.killAndStart()
    await s.open()
    assert.equal((await s.holds(queue, ['b', 'c']))[0].fields.redelivered, true)
    for (const body of 'defg') await s.publish(exchange, 'after', body)
    await s.holds(queue, [...'efg'])
    await s.holds(classic, [...'defg'])
    await s.loses(deleted)
    await s.loses(exclusive.queue)
  },
}
