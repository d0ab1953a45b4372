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
        await examine(phone, 'phone')
        await phone.page.goto('about:blank')
        await remove(visitor)
      } finally {
        await connection.close()
      }
    }),
}

async function examine(visitor: Visitor, name: string): Promise<void> {
  await visitor.screenshot(`amqp-${name}`)
  assert.deepEqual(await visitor.accessibilityProblems(), [])
}

async function change(
  visitor: Visitor,
  button: string,
  fields: Record<string, string>,
  action = button,
): Promise<void> {
  await visitor.click(button)
  await visitor.fill(fields)
  await visitor.click(action)
  await visitor.click('Close')
}

async function browse(visitor: Visitor): Promise<void> {
  await visitor.page.reload()
  await visitor.click('Open the queue')
  await visitor.click('Messages', visitor.page.getByRole('main'))
  await visitor.click('Next page')
  await visitor.rows('Ready messages', '{"order":51}').waitFor()
  await examine(visitor, 'messages')
  await visitor.click('Show', visitor.rows('Ready messages', '{"order":51}'))
  await visitor.sees('headers.region')
  await examine(visitor, 'message')
  await visitor.click('Close the dialog')
}

async function route(visitor: Visitor): Promise<void> {
  await visitor.menu('AMQP queues')
  await change(visitor, 'Create queue', { Name: 'shipping', Type: 'quorum' }, 'Create')
  await visitor.rows('Queues', 'shippingquorum').waitFor()
  await examine(visitor, 'queues')
  await visitor.menu('AMQP exchanges')
  await change(visitor, 'Create exchange', { Name: 'shop', Type: 'topic' }, 'Create')
  await examine(visitor, 'exchanges')
  await visitor.click('Bindings')
  await change(
    visitor,
    'Add a binding',
    { Exchange: 'shop', 'Routing key': 'paid.*', Destination: 'shipping' },
    'Create',
  )
  await visitor.click('shop')
  await change(visitor, 'Send a message', { Body: 'a kite', 'Routing key': 'paid.jp' }, 'Send')
  await examine(visitor, 'exchange')
}

async function remove(visitor: Visitor): Promise<void> {
  await visitor.click('shipping')
  await visitor.rows('Consumers', 'guest').waitFor()
  await examine(visitor, 'queue')
  await change(visitor, 'Unbind', {})
  await visitor.sees('No bindings were found.')
  await change(visitor, 'Delete', { 'Type shipping to confirm': 'shipping' })
  await visitor.click('invoices')
  await change(visitor, 'Purge', { 'Type invoices to confirm': 'invoices' })
  await visitor.click('Messages', visitor.page.getByRole('main'))
  await visitor.sees('The queue has no ready messages.')
}
