import assert from 'node:assert/strict'
import { type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib'
import { eventually } from '../../harness/eventually.ts'
import type { Site } from '../group.ts'
import { type Check, END, expectReceived, type Sample } from './sample.ts'

const PROPERTIES = { persistent: true, contentType: 'text/plain', headers: { region: 'north', attempt: 3 } }

export const amqpSamples: readonly Sample[] = [
  { about: 'AMQP exchanges, bindings and queues', level: 6, protocols: ['amqp'], write: writeQueues },
  { about: 'an AMQP stream', level: 6, protocols: ['amqp'], write: writeStream },
]

export function amqpUrl({ ports, user }: Site, vhost: string, login = user): string {
  const { accessKey, secretKey } = login ?? { accessKey: 'guest', secretKey: 'guest' }
  return `amqp://${accessKey}:${secretKey}@127.0.0.1:${ports.amqp}/${encodeURIComponent(vhost)}`
}

/** Runs `use`, waits for the confirms of its messages, and closes the connection. */
export async function withChannel(
  url: string,
  use: (channel: ConfirmChannel) => Promise<unknown>,
): Promise<void> {
  const connection = await connect(url)
  const failed = new Promise((_, reject) => connection.on('error', reject))
  const work = async (): Promise<void> => {
    const channel = await connection.createConfirmChannel()
    channel.on('error', (error) => connection.emit('error', error))
    await use(channel)
    await channel.waitForConfirms()
    await channel.close()
  }
  // the first error explains a failure of the close
  await Promise.race([work(), failed]).finally(() => Promise.allSettled([connection.close()]))
}

/** Creates a virtual host on the group of the site. */
export async function createHost({ brokerName, cli }: Site, vhost: string): Promise<void> {
  await cli.json('vhost', 'create', vhost, '--broker', brokerName)
}

/** Collects the bodies of a queue. */
export async function consumed(channel: ConfirmChannel, queue: string): Promise<string[]> {
  const bodies: string[] = []
  await channel.consume(queue, (message) => bodies.push(String(message?.content)), { noAck: true })
  return bodies
}

/** Of five messages, the second is acknowledged, the fourth is a dead letter, and the last was never delivered. */
async function writeQueues(site: Site, vhost: string): Promise<Check> {
  await createHost(site, vhost)
  await withChannel(amqpUrl(site, vhost), async (channel) => {
    await channel.assertExchange('orders', 'topic')
    await channel.assertExchange('audit', 'fanout')
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'dead' })
    await channel.assertQueue('archive', { arguments: { 'x-queue-type': 'quorum' } })
    await channel.assertQueue('dead')
    await channel.bindQueue('billing', 'orders', 'paid.*')
    await channel.bindExchange('audit', 'orders', '#')
    await channel.bindQueue('archive', 'audit', '')
    for (const body of '12345') channel.publish('orders', 'paid.card', Buffer.from(body), PROPERTIES)
    await channel.waitForConfirms()
    for (const body of '1234') {
      const message = (await channel.get('billing')) || assert.fail(`message ${body} is missing`)
      if (body === '2') channel.ack(message)
      if (body === '4') channel.reject(message, false)
    }
    await eventually(async () => (await channel.checkQueue('dead')).messageCount === 1)
  })

  return (later) =>
    withChannel(amqpUrl(later, vhost), async (channel) => {
      channel.publish('orders', 'unpaid', Buffer.from('unpaid'))
      channel.publish('orders', 'paid.cash', Buffer.from(END))
      const [messages, bodies]: [ConsumeMessage[], string[]] = [[], []]
      await channel.consume(
        'billing',
        (message) => message && messages.push(message) && bodies.push(String(message.content)),
      )
      await expectReceived(later, bodies, ['1', '3', '5', END])
      const { fields, properties } = messages[0] ?? assert.fail()
      assert.deepEqual(
        [fields.routingKey, fields.redelivered, properties.contentType, properties.headers],
        ['paid.card', true, PROPERTIES.contentType, PROPERTIES.headers],
      )
      channel.reject(messages[3] ?? assert.fail(), false)
      await expectReceived(later, await consumed(channel, 'dead'), ['4', END])
      await expectReceived(later, await consumed(channel, 'archive'), [...'12345', 'unpaid', END])
    })
}

async function writeStream(site: Site, vhost: string): Promise<Check> {
  await createHost(site, vhost)
  await withChannel(amqpUrl(site, vhost), async (channel) => {
    await channel.assertQueue('events', { arguments: { 'x-queue-type': 'stream' } })
    for (const body of '12') channel.sendToQueue('events', Buffer.from(body))
  })

  return (later) =>
    withChannel(amqpUrl(later, vhost), async (channel) => {
      channel.sendToQueue('events', Buffer.from(END))
      const bodies: string[] = []
      await channel.prefetch(10)
      await channel.consume('events', (message) => bodies.push(String(message?.content)), {
        arguments: { 'x-stream-offset': 'first' },
      })
      await expectReceived(later, bodies, ['1', '2', END])
    })
}
