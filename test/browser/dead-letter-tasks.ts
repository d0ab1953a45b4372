// The dead letters of an AMQP and a STOMP consumer, and a move between queues.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { connect as connectTcp, type Socket } from 'node:net'
import { type ConfirmChannel, connect } from 'amqplib'
import { eventually } from '../harness/eventually.ts'
import type { Checks } from './check.ts'
import { withServer } from './first-start.ts'
import { DESKTOP, PHONE, type Visitor } from './visitor.ts'

const ODD = { name: 'bill\u202efdp\u0007.exe', shown: 'bill\\u202efdp\\u0007.exe' }

export const deadLetterTasks: Checks = {
  'dead-letters-of-queues': (parts) =>
    withServer(parts, ['--amqp-listen-port', '0', '--stomp-listen-port', '0'], async (visitor, server) => {
      const { amqpAddresses, stompAddresses } = await server.logged('ready', 'dashboard')
      const connection = await connect(`amqp://${amqpAddresses}`)
      const socket = connectTcp(Number(String(stompAddresses).split(':').at(-1)), '127.0.0.1')
      try {
        const channel = await connection.createConfirmChannel()
        await rejectByAmqp(channel)
        const received = await rejectByStomp(socket)
        for (const [size, options] of Object.entries({ desktop: DESKTOP, phone: PHONE }))
          for (const locale of ['en-US', 'zh-CN']) {
            const other = await parts.another({ ...options, locale }, new URL(visitor.page.url()).origin)
            await look(other, `letters-${size}-${locale}`)
            await other.page.goto('about:blank')
          }
        await visitor.visit('dead-letters')
        await visitor.click('Redrive', visitor.rows('Groups and queues with dead letters', 'ActiveMQ.DLQ'))
        await redrive(visitor, 1)
        await eventually(() => received().includes('a kite'))
        await handle(visitor, channel)
        await moveAndPurge(visitor, channel)
      } finally {
        socket.destroy()
        await connection.close()
      }
    }),
}

async function rejectByAmqp(channel: ConfirmChannel): Promise<void> {
  await channel.assertQueue('failed')
  const rules = { deadLetterExchange: '', deadLetterRoutingKey: 'failed' }
  await channel.assertQueue('reminders', { ...rules, messageTtl: 0 })
  await channel.assertQueue('invoices', rules)
  await channel.consume('invoices', (message) => message && channel.reject(message, false), {
    consumerTag: 'c',
  })
  for (const body of ['<img src=x onerror=alert(1)>', ...[1, 2, 3].map((order) => `{"order":${order}}`)])
    channel.sendToQueue('invoices', Buffer.from(body), { headers: { region: 'eu' } })
  channel.sendToQueue('reminders', Buffer.from('=1+1'))
  await eventually(async () => (await channel.checkQueue('failed')).messageCount === 5)
  await channel.cancel('c')
}

/** @returns what the consumer receives after its rejection */
async function rejectByStomp(socket: Socket): Promise<() => string> {
  let text = ''
  socket.on('data', (part) => {
    text += part
  })
  socket.write(
    'CONNECT\naccept-version:1.2\n\n\0SEND\ndestination:/queue/parcels\npersistent:true\n\na kite\0',
  )
  socket.write('SUBSCRIBE\ndestination:/queue/parcels\nid:s\nack:client-individual\n\n\0')
  await eventually(() => text.includes('a kite'))
  socket.write(`NACK\nrequeue:false\nid:${/\nack:(.*)/.exec(text)?.[1]}\n\n\0`)
  text = ''
  return () => text
}

/** Opens the pages and a preview, in any language. */
async function look(visitor: Visitor, prefix: string): Promise<void> {
  await visitor.visit('dead-letters')
  await visitor.sees('ActiveMQ.DLQ')
  await visitor.examine(`${prefix}-all`)
  await visitor.click('failed')
  await visitor.sees('<img src=x onerror=alert(1)>')
  await visitor.examine(`${prefix}-queue`)
  await visitor.page.locator('main button[aria-haspopup=dialog]').first().click()
  await visitor.dialog.locator('[type=submit]').click()
  await visitor.sees(/invoices \(4\)/)
  await visitor.examine(`${prefix}-preview`)
}

async function redrive(visitor: Visitor, count: number): Promise<void> {
  await visitor.click('Dry run')
  await visitor.sees(`Dead letters to send: ${count}.`)
  await visitor.click('Redrive')
  await visitor.sees(`Redriven: ${count}. Skipped: 0. Failed: 0.`)
  await visitor.click('Close')
}

async function handle(visitor: Visitor, channel: ConfirmChannel): Promise<void> {
  const countOf = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount
  await visitor.click('failed')
  await visitor.rows('Dead letters', 'Expired').waitFor()
  const [download] = await Promise.all([
    visitor.page.waitForEvent('download'),
    visitor.click('Export as NDJSON'),
  ])
  const rows = readFileSync(await download.path(), 'utf8')
    .trim()
    .split('\n')
  assert.deepEqual(rows.map((line) => JSON.parse(line).cause).sort(), [
    'expired',
    ...Array(4).fill('rejected'),
  ])
  await visitor.click('Show', visitor.rows('Dead letters', '{"order":2}'))
  await visitor.sees('headers.region')
  await visitor.click('Close the dialog')
  await visitor.click('Redrive', visitor.rows('Dead letters', '{"order":2}'))
  await redrive(visitor, 1)
  await visitor.fill({ 'Text in body, keys or reason': 'order' })
  await visitor.click('Search')
  await visitor.rows('Dead letters', 'Expired').waitFor({ state: 'detached' })
  await visitor.click('Redrive all that match')
  await redrive(visitor, 2)
  assert.deepEqual([await countOf('invoices'), await countOf('failed')], [3, 2])
  await visitor.fill({ 'Text in body, keys or reason': '', Cause: 'Expired' })
  await visitor.click('Search')
  await visitor.rows('Dead letters', '=1+1').waitFor()
  await visitor.click('Delete all that match')
  await visitor.fill({ 'Type failed to confirm': 'failed' })
  await visitor.click('Preview')
  await visitor.sees('Messages that are lost: 1.')
  await visitor.examine('letters-deletion')
  assert.equal(await countOf('failed'), 2)
  await visitor.click('Delete')
  await visitor.sees('Deleted: 1.')
  await visitor.click('Close')
  assert.equal(await countOf('failed'), 1)
}

async function moveAndPurge(visitor: Visitor, channel: ConfirmChannel): Promise<void> {
  await channel.assertQueue(ODD.name)
  await visitor.visit('queue?name=invoices')
  await visitor.click('Move the messages')
  await visitor.fill({
    Name: ODD.name,
    'Virtual host': '/',
    'At most': '2',
    'Type invoices to confirm': 'invoices',
  })
  await visitor.examine('letters-move')
  await visitor.click('Move the messages')
  await visitor.click('Close')
  assert.equal((await channel.checkQueue(ODD.name)).messageCount, 2)
  await visitor.visit(`queue?name=${encodeURIComponent(ODD.name)}`)
  await visitor.page.getByRole('heading', { name: ODD.shown }).waitFor()
  await visitor.click('Purge')
  await visitor.dialog.getByLabel(`Type ${ODD.shown} to confirm`).fill(ODD.shown)
  assert.doesNotMatch(String(await visitor.dialog.textContent()), /\u202e|[^\P{Cc}\n]/u)
  await visitor.examine('letters-purge')
  await visitor.click('Purge')
  await visitor.click('Close')
  assert.equal((await channel.checkQueue(ODD.name)).messageCount, 0)
}
