// What an operator changes during an incident.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'amqplib'
import { TestCli } from '../harness/test-cli.ts'
import type { Checks } from './check.ts'
import { withServer } from './first-start.ts'
import type { Visitor } from './visitor.ts'

export const incidentTasks: Checks = {
  incident: (parts) =>
    withServer(
      parts,
      ['--amqp-listen-port', '0', '--broker-cluster-name', 'staging-eu'],
      async (visitor, server) => {
        const ready = await server.logged('ready', 'dashboard')
        const cli = new TestCli({ namesrv: String(ready.clients).replace('NAMESRV_ADDR=', '') })
        await cli.json('topic', 'create', 'orders', '--queues', '1')
        await cli.json('group', 'create', 'billing')
        for (const body of ['invoice\u202Efdp.exe', 'second'])
          await cli.json('message', 'send', 'orders', body)
        await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest')
        await visitor.page.getByRole('banner').getByText('staging-eu').waitFor()
        await skipAndResend(visitor)
        const [queue] = await cli.rows<{ committed: number; maxOffset: number }>(
          'offset',
          'show',
          'billing',
          'orders',
        )
        assert.deepEqual([queue?.committed, queue?.maxOffset], [1, 3])
        await searchAndPurge(visitor)
        await disconnect(visitor, String(ready.amqpAddresses))
        await visitor.menu('Audit log')
        for (const request of ['reset offset', 'send message', 'purge topic', 'close connection'])
          await visitor.sees(new RegExp(request, 'i'))
        await visitor.fill({ Text: 'Purge topic' })
        await visitor.click('Search')
        const entries = visitor.rows('Changes, and reads of messages')
        await entries.filter({ hasText: 'Send message' }).first().waitFor({ state: 'detached' })
        await entries.filter({ hasText: 'Purge topic' }).first().waitFor()
      },
    ),
}

async function skipAndResend(visitor: Visitor): Promise<void> {
  await visitor.visit('group?name=billing')
  await visitor.click('Next message')
  await visitor.panel('Body').getByText('invoice\\u202efdp.exe').waitFor()
  await visitor.rows('Was it consumed?', 'billing').waitFor()
  await visitor.examine('incident-message')
  await visitor.click('Skip')
  await visitor.click('Preview')
  await visitor.sees('Messages to skip: 1.')
  await visitor.examine('incident-skip')
  await visitor.click('Skip')
  await visitor.dialog.getByRole('button', { name: 'Undo' }).waitFor()
  await visitor.click('Close')
  await visitor.click('Send again')
  await visitor.click('Preview')
  await visitor.click('Send again')
  await visitor.click('Close')
}

async function searchAndPurge(visitor: Visitor): Promise<void> {
  await visitor.visit('messages?topic=orders')
  await visitor.click('Usual ranges')
  await visitor.screenshot('incident-presets')
  await visitor.page.getByRole('menuitem', { name: 'Last 15 minutes' }).click()
  const agoMs =
    Date.now() - new Date(await visitor.page.getByLabel('From', { exact: true }).inputValue()).getTime()
  assert.ok(agoMs >= 15 * 60_000 && agoMs < 60 * 60_000, String(agoMs))
  await visitor.click('Search')
  await visitor.rows('Results', 'invoice\\u202efdp.exe').nth(1).waitFor()
  await visitor.visit('topic?name=orders')
  await visitor.rows('Queues', /^broker-a0033/).waitFor()
  await visitor.change('Purge', { 'Type orders to confirm': 'orders' })
  await visitor.rows('Queues', /^broker-a0330/).waitFor()
}

async function disconnect(visitor: Visitor, address: string): Promise<void> {
  const connection = await connect(`amqp://${address}`)
  const failed = once(connection, 'error')
  const channel = await connection.createChannel()
  await channel.assertQueue('work')
  await channel.consume('work', () => undefined)
  await visitor.menu('Clients')
  await visitor.click('Disconnect', visitor.rows('Connected producers and consumers', 'amqp'))
  await visitor.click('Preview')
  await visitor.sees(/Its client is .*\(amqp/)
  await visitor.examine('incident-disconnect')
  await visitor.click('Disconnect')
  await visitor.click('Close')
  await failed
}
