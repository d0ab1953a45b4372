import assert from 'node:assert/strict'
import { once } from 'node:events'
import amqplib from 'amqplib'
import rhea from 'rhea'

const bodyAt = async (receiver) => (await receiver.take()).message.body

export const rheaChecks = {
  async 'bare-message'(s) {
    const sent = {
      to: 'elsewhere',
      message_id: 7,
      message_annotations: { 'x-a': 1 },
      footer: { 'x-b': 2 },
      body: { at: new Date(5), large: 'x'.repeat(200_000) },
    }
    await s.send(s.name, sent)
    const small = await s.connect({ max_frame_size: 1024, username: 'anonymous', hostname: 'vhost:/' })
    const { message } = await (await s.receiver(s.name, {}, small)).take()
    for (const key of Object.keys(sent)) assert.deepEqual(message[key], sent[key])
  },

  async windows(s) {
    const messages = Array.from({ length: 1200 }, (_, body) => ({ body }))
    await s.send(s.name, ...messages)
    const receiver = await s.receiver(
      s.name,
      { credit_window: 100 },
      await s.connect({ session_buffer_size: 150 }),
    )
    for (const { body } of messages) assert.equal(await bodyAt(receiver), body)
    receiver.drain_credit()
    await once(receiver, 'receiver_drained')
  },

  async outcomes(s) {
    const receiver = await s.receiver(s.name, { autoaccept: false })
    const dead = await s.receiver({
      address: 'ActiveMQ.DLQ',
      filter: rhea.filter.selector("JMSType = 'bad'"),
    })
    const settle = async (count, outcome, fields) => {
      const { delivery, message } = await receiver.take()
      assert.equal(message.delivery_count, count)
      delivery[outcome](fields)
    }
    await s.send(s.name, { subject: 'bad', body: 'rejected' })
    await settle(0, 'release')
    await settle(0, 'modified', { delivery_failed: false })
    await settle(0, 'modified', { delivery_failed: true })
    await settle(1, 'reject')
    assert.equal(await bodyAt(dead), 'rejected')
    await s.send(s.name, { subject: 'bad', body: 'undeliverable' })
    await settle(0, 'modified', { undeliverable_here: true })
    assert.equal(await bodyAt(dead), 'undeliverable')
  },

  async 'dynamic-source'(s) {
    const inbox = await s.receiver({ dynamic: true }, { snd_settle_mode: 1 }, await s.connect())
    const to = inbox.source.address
    await s.send(undefined, { to, body: 'reply' })
    assert.equal((await inbox.take()).delivery.remote_settled, true)
    inbox.close()
    await once(inbox, 'receiver_close')
    const [{ sender }] = await once(s.connection.open_sender(to), 'sender_error')
    assert.equal(sender.error.condition, 'amqp:not-found')
  },

  async 'deleted-temporary-topic'(s) {
    const owner = s.connection.open_sender({ target: { dynamic: true, capabilities: ['temporary-topic'] } })
    await once(owner, 'sendable')
    const receiver = await s.receiver({ address: owner.target.address })
    owner.close()
    await once(receiver, 'receiver_error')
    assert.equal(receiver.error.condition, 'amqp:not-found')
  },

  async 'resumed-subscription'(s) {
    const address = `topic://${s.name}`
    const source = { address, durable: 2, filter: rhea.filter.selector('JMSPriority > 4') }
    const first = await s.receiver(source, { name: 's|1' })
    first.detach()
    await once(first, 'receiver_close')
    await s.send(address, { body: 'low' }, { body: 'high', priority: 5 })
    assert.equal(await bodyAt(await s.receiver(source, { name: 's|2' })), 'high')
  },

  async delays(s) {
    await s.send(
      s.name,
      { body: 'late', application_properties: { AMQ_SCHEDULED_DELAY: 600_000 } },
      { body: 'late', message_annotations: { 'x-opt-delivery-delay': 600_000 } },
      { body: 'late', message_annotations: { 'x-opt-delivery-time': new Date(Date.now() + 600_000) } },
      { body: 'soon', message_annotations: { 'x-opt-delivery-delay': 50 } },
    )
    assert.equal(await bodyAt(await s.receiver(s.name)), 'soon')
  },

  async 'rabbitmq-addresses'(s) {
    const old = await amqplib.connect(`amqp://localhost:${s.broker.ports.amqp}`)
    const channel = await old.createChannel()
    await channel.assertQueue('a/b')
    await channel.assertQueue('c/d')
    await channel.bindQueue('a/b', 'amq.direct', 'k y')
    await s.send('/exchanges/amq.direct/k%20y', {
      body: 'ping',
      reply_to: '/queues/c%2Fd',
      correlation_id: 7,
    })
    const inbox = await s.receiver('/queues/c%2Fd')
    const { content, properties } = await channel.get('a/b')
    channel.sendToQueue(properties.replyTo, content, { correlationId: properties.correlationId })
    const { message } = await inbox.take()
    await old.close()
    assert.deepEqual([String(message.body.content), message.correlation_id], ['ping', 7])
  },
}
