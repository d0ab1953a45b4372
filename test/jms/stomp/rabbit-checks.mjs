// STOMP in RabbitMQ's dialect, beside workers of AMQP 0-9-1.
import assert from 'node:assert/strict'
import { connect } from 'amqplib'
import { ManagementClient } from '#ternmq/test/harness/management-client.ts'

/** Returns a STOMP client and an AMQP channel in a new virtual host. */
async function enter(scene, t, settings = {}) {
  const { broker, name } = scene
  const api = new ManagementClient(broker.ports.management)
  await api.expect(201, `guest PUT vhosts/${name}`, settings)
  const connection = await connect(`amqp://127.0.0.1:${broker.ports.amqp}/${name}`)
  t.after(() => connection.close())
  const channel = await connection.createConfirmChannel()
  return { channel, client: await scene.connect({ host: name }) }
}

function nextOf(channel, queue) {
  return new Promise((resolve) => channel.consume(queue, resolve, { noAck: true }))
}

export const rabbitChecks = {
  async 'default-type'(scene, t) {
    const { channel, client } = await enter(scene, t, { default_queue_type: 'quorum' })
    await client.post('/queue/sent', 'a')
    await client.subscribe('/queue/read')
    for (const queue of ['sent', 'read']) {
      await channel.assertQueue(queue)
      await channel.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } })
    }
    assert.equal(String((await nextOf(channel, 'sent')).content), 'a')
    channel.sendToQueue('read', Buffer.from('b'))
    await client.expect('b')
  },

  async arguments(scene, t) {
    const { channel, client } = await enter(scene, t)
    const quorum = {
      'x-queue-type': 'quorum',
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': 'dead',
    }
    const short = { 'x-max-length': 2, 'x-message-ttl': 60_000, 'x-max-priority': 5, 'x-expires': 60_000 }
    await client.subscribe('/queue/work', { ...quorum, ack: 'client' })
    await client.subscribe('/queue/dead', { 'auto-delete': true })
    for (const body of 'abc') await client.post('/queue/short', body, short)
    await channel.assertQueue('work', { arguments: quorum })
    await channel.assertQueue('dead', { autoDelete: true })
    assert.equal((await channel.assertQueue('short', { arguments: short })).messageCount, 2)
    channel.sendToQueue('work', Buffer.from('bad'))
    client.send('NACK', { id: (await client.expect('bad')).ack, requeue: false })
    assert.equal((await client.expect('bad')).subscription, '/queue/dead')
    for (const other of [{ 'x-max-length': 3 }, { 'x-max-length': 'many' }]) {
      const late = await scene.connect({ host: scene.name })
      assert.equal(await late.attempt('SEND', { destination: '/queue/short', ...short, ...other }), 'ERROR')
    }
  },

  async 'queue-names'(scene, t) {
    const { channel, client } = await enter(scene, t)
    const kept = { 'x-queue-name': 'kept', durable: true, 'auto-delete': false }
    await client.subscribe('/topic/a', { 'x-queue-name': 'brief' })
    await channel.assertQueue('brief', { durable: false, autoDelete: true })
    await client.subscribe('/topic/b', { ...kept, 'x-max-length': 9 })
    await client.ask('UNSUBSCRIBE', { id: '/topic/b' })
    await client.post('/topic/b', 'b')
    assert.equal((await channel.assertQueue('kept', { maxLength: 9 })).messageCount, 1)
    await client.subscribe('/topic/b', { ...kept, 'x-max-length': 9 })
    assert.equal((await client.expect('b')).destination, '/topic/b')
    await client.ask('UNSUBSCRIBE', { id: '/topic/b', ...kept })
    // it fails if the queue still exists, with its other arguments
    await channel.assertQueue('kept')
  },

  async 'message-ids'(scene, t) {
    const { channel, client } = await enter(scene, t)
    await client.post('/queue/out', 'a', { 'amqp-message-id': 'one' })
    const { headers, messageId } = (await nextOf(channel, 'out')).properties
    assert.deepEqual([messageId, headers?.['amqp-message-id']], ['one', undefined])
    await client.subscribe('/queue/in')
    channel.sendToQueue('in', Buffer.from('b'), { messageId: 'two' })
    assert.equal((await client.expect('b'))['amqp-message-id'], 'two')
    await client.post('/queue/in', 'c', { 'amqp-message-id': 'three' })
    assert.equal((await client.expect('c'))['amqp-message-id'], 'three')
  },
}
