// The dashboard for the user of a RabbitMQ client.
import assert from 'node:assert/strict'
import { connect } from 'amqplib'
import type { Checks } from './check.ts'
import { withServer } from './first-start.ts'
import { PHONE, type Visitor } from './visitor.ts'

export const amqpTasks: Checks = {
  'amqp-user': (parts) =>
    withServer(parts, ['--amqp-listen-port', '0'], async (visitor, server) => {
      const { amqpAddresses } = await server.logged('ready', 'dashboard')
      const connection = await connect(`amqp://${amqpAddresses}`)
      try {
        const channel = await connection.createConfirmChannel()
        await channel.assertQueue('invoices', { maxLength: 1000 })
        for (let order = 1; order <= 60; order++)
          channel.sendToQueue('invoices', Buffer.from(JSON.stringify({ order })), {
            headers: { region: 'eu' },
          })
        await channel.waitForConfirms()
        await browse(visitor)
        assert.equal((await channel.checkQueue('invoices')).messageCount, 60)
        await route(visitor)
        const message = await channel.get('shipping')
        assert.equal(message && String(message.content), 'a kite')
        await channel.consume('shipping', () => undefined)
        const phone = await parts.another(
          { ...PHONE, colorScheme: 'dark', locale: 'zh-CN' },
          new URL(visitor.page.url()).origin,
        )
        await phone.visit('queue?name=shipping')
        await phone.sees('amq.ctag')
        await phone.examine('amqp-phone')
        await phone.page.goto('about:blank')
        await remove(visitor)
      } finally {
        await connection.close()
      }
    }),
}

async function browse(visitor: Visitor): Promise<void> {
  await visitor.page.reload()
  await visitor.click('Open the queue')
  await visitor.click('Messages', visitor.page.getByRole('main'))
  await visitor.click('Next page')
  await visitor.rows('Ready messages', '{"order":51}').waitFor()
  await visitor.examine('amqp-messages')
  await visitor.click('Show', visitor.rows('Ready messages', '{"order":51}'))
  await visitor.sees('headers.region')
  await visitor.examine('amqp-message')
  await visitor.click('Close the dialog')
}

async function route(visitor: Visitor): Promise<void> {
  await visitor.menu('AMQP queues')
  await visitor.change('Create queue', { Name: 'shipping', Type: 'quorum' }, 'Create')
  await visitor.rows('Queues', 'shippingquorum').waitFor()
  await visitor.examine('amqp-queues')
  await visitor.menu('AMQP exchanges')
  await visitor.change('Create exchange', { Name: 'shop', Type: 'topic' }, 'Create')
  await visitor.examine('amqp-exchanges')
  await visitor.click('Bindings')
  await visitor.change(
    'Add a binding',
    { Exchange: 'shop', 'Routing key': 'paid.*', Destination: 'shipping' },
    'Create',
  )
  await visitor.click('shop')
  await visitor.change('Send a message', { Body: 'a kite', 'Routing key': 'paid.jp' }, 'Send')
  await visitor.examine('amqp-exchange')
}

async function remove(visitor: Visitor): Promise<void> {
  await visitor.click('shipping')
  await visitor.rows('Consumers', 'guest').waitFor()
  await visitor.examine('amqp-queue')
  await visitor.change('Unbind', {})
  await visitor.sees('No bindings were found.')
  await visitor.change('Delete', { 'Type shipping to confirm': 'shipping' })
  await visitor.click('invoices')
  await visitor.change('Purge', { 'Type invoices to confirm': 'invoices' })
  await visitor.click('Messages', visitor.page.getByRole('main'))
  await visitor.sees('The queue has no ready messages.')
}
