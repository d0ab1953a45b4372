// The questions of an operator on call, with traffic of all protocols.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createConnection } from 'node:net'
import { connect } from 'amqplib'
import { connectAsync, type MqttClient } from 'mqtt'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { connect as connectRocketmq } from '#ternmq/client/index.ts'
import { frameBytes } from '#ternmq/modules/amqp/stomp/test-kit/test-client.ts'
import { GROUP, kafkaUser, TOPIC } from '../harness/kafka-user.ts'
import type { CheckParts, Checks } from './check.ts'
import { withServer } from './first-start.ts'
import { DESKTOP, PHONE, type Visitor } from './visitor.ts'

/** Is found on a page only if it has stayed text, with its control characters as escapes. */
const ODD_QUEUE = '<b>odd\u0007\u202eexe.pdf'
const ODD_SHOWN = '<b>odd\\u0007\\u202eexe.pdf'

const CLIENTS = 'Connected producers and consumers'

type Addresses = Readonly<Record<string, unknown>>
type Ending = () => unknown

export const onCallTasks: Checks = {
  'on-call': (parts) =>
    withServer(
      parts,
      ['kafka', 'amqp', 'mqtt', 'stomp'].flatMap((protocol) => [`--${protocol}-listen-port`, '0']),
      async (visitor, server) => {
        const addresses = await server.logged('ready', 'dashboard')
        const endings: Ending[] = []
        try {
          for (const fill of [fillQueues, fillStomp, fillSessions, fillTopics]) await fill(addresses, endings)
          await overview(visitor)
          await search(visitor)
          await clients(visitor)
          await stuckConsumers(visitor)
          await otherViews(parts, new URL(visitor.page.url()).origin)
          await stuckQueue(visitor)
        } finally {
          for (const end of endings) await end()
        }
      },
    ),
}

/** A backlog of 601, 2 dead letters, 10 unroutable messages and a delayed one. A worker holds 10 and hangs. */
async function fillQueues({ amqpAddresses }: Addresses, endings: Ending[]): Promise<void> {
  const connection = await connect(`amqp://${amqpAddresses}`, {
    clientProperties: { connection_name: 'invoice-worker' },
  })
  endings.push(() => connection.close())
  const channel = await connection.createConfirmChannel()
  await channel.assertExchange('payments', 'direct')
  await channel.assertExchange('reminders', 'x-delayed-message', {
    arguments: { 'x-delayed-type': 'fanout' },
  })
  for (const queue of ['invoices.failed', ODD_QUEUE]) await channel.assertQueue(queue)
  await channel.assertQueue('invoices', { deadLetterExchange: '', deadLetterRoutingKey: 'invoices.failed' })
  const body = Buffer.alloc(200, 'x')
  for (let count = 0; count < 602; count++) channel.sendToQueue('invoices', body)
  channel.sendToQueue(ODD_QUEUE, body)
  channel.publish('reminders', '', body, { headers: { 'x-delay': 3_600_000 } })
  for (let count = 0; count < 10; count++) channel.publish('payments', 'typo', body)
  await channel.waitForConfirms()
  for (let count = 0; count < 2; count++)
    channel.reject((await channel.get('invoices')) || assert.fail('no message'), false)
  await channel.prefetch(10)
  await channel.consume('invoices', () => undefined)
}

/** A backlog of 3 at a STOMP subscriber that hangs. */
async function fillStomp({ stompAddresses }: Addresses, endings: Ending[]): Promise<void> {
  const socket = createConnection(endpointOf(String(stompAddresses)))
  endings.push(() => socket.destroy())
  socket.write(frameBytes('1.2', 'CONNECT', { 'accept-version': '1.2', 'client-id': 'printer' }))
  await once(socket, 'data')
  const destination = '/queue/labels'
  socket.write(frameBytes('1.2', 'SUBSCRIBE', { id: '1', destination, ack: 'client-individual' }))
  for (const body of 'abc') socket.write(frameBytes('1.2', 'SEND', { destination }, body))
  await once(socket, 'data')
}

/** A backlog of 7 at a device that hangs, and a client id that several devices use. */
async function fillSessions({ mqttAddresses }: Addresses, endings: Ending[]): Promise<void> {
  const open = async (clientId: string): Promise<MqttClient> => {
    const device = await connectAsync(`mqtt://${mqttAddresses}`, {
      clientId,
      clean: false,
      keepalive: 0,
      reconnectPeriod: 0,
    })
    endings.push(() => device.end(true))
    return device
  }
  const pump = await open('pump-7')
  await pump.subscribeAsync('pumps/7', { qos: 1 })
  pump.handleMessage = () => undefined
  for (let count = 0; count < 6; count++) await open('twin')
  const twin = await open('twin')
  for (let count = 0; count < 7; count++) await twin.publishAsync('pumps/7', 'on', { qos: 1 })
}

/** A Kafka group with a lag of 5, and a RocketMQ producer. */
async function fillTopics({ kafkaServers, clients }: Addresses, endings: Ending[]): Promise<void> {
  const user = await kafkaUser(String(kafkaServers))
  const client = await connectRocketmq({ namesrv: String(clients).replace('NAMESRV_ADDR=', '') })
  endings.push(user.close, () => client.close())
  const partitions = [0, 1, 2].map((partition) => ({ partition, offset: '0' }))
  await user.admin.setOffsets({ groupId: GROUP, topic: TOPIC, partitions })
  await client.producer().send({ topic: 'orders', body: 'a kite' })
}

async function overview(visitor: Visitor): Promise<void> {
  await visitor.page.reload()
  const main = visitor.page.getByRole('main')
  for (const figure of [/Unread messages\s*616/, /Open dead letters\s*2/])
    await main.filter({ hasText: figure }).waitFor()
  const names = await visitor.rows('Largest backlogs').getByRole('link').allInnerTexts()
  assert.deepEqual(names, ['invoices', 'pump-7', GROUP, 'labels', ODD_SHOWN])
  await visitor.rows('Dead letters', /invoices\.failed2/).waitFor()
  await visitor.rows('Largest on disk').first().filter({ hasText: 'invoices' }).waitFor()
  await visitor.sees('Connections keep taking over the session twin. Takeovers: 6.')
  await visitor.click('Open the exchange')
  await main.filter({ hasText: /Unroutable\s*10\s*Unroutable per second\s*\d/ }).waitFor()
  await visitor.examine('on-call-exchange')
  await visitor.visit('pending')
  for (const panel of ['Pending messages', 'Due next'])
    await visitor.rows(panel, 'Exchange reminders').waitFor()
}

async function search(visitor: Visitor): Promise<void> {
  for (const [typed, name, kind] of [
    ['PAYM', 'payments', 'Exchange'],
    ['twi', 'twin', 'Session'],
    ['odd', ODD_SHOWN, 'Queue'],
  ] as const) {
    await visitor.page.keyboard.press('Control+K')
    await visitor.dialog.getByLabel(/^Page, topic/).fill(typed)
    await visitor.click(`${name} ${kind}`)
    await visitor.page.getByRole('heading', { level: 1, name }).waitFor()
    await visitor.dialog.waitFor({ state: 'hidden' })
  }
  await visitor.click('Purge')
  await visitor.sees(`Type ${ODD_SHOWN} to confirm`)
  assert.doesNotMatch((await visitor.dialog.textContent()) ?? '', /\u202e/)
  await visitor.fill({ 'Type .* to confirm': ODD_SHOWN })
  await visitor.click('Purge')
  await visitor.click('Close')
}

async function clients(visitor: Visitor): Promise<void> {
  await visitor.visit('clients')
  await visitor.rows(CLIENTS, /^invoice-worker@.*User guestConsumer.*Queue invoices.*amqplib/).waitFor()
  await visitor.rows(CLIENTS, /^invoice-worker@.*User guestProducer.*Exchange payments/).waitFor()
  await visitor.rows(CLIENTS, /^pump-7Consumer.*Session pump-7.*MQTT 3\.1\.1/).waitFor()
  await visitor.rows(CLIENTS, /^printer@.*Consumer.*Queue labels.*STOMP 1\.2/).waitFor()
  await visitor.examine('on-call-clients')
  await visitor.fill({ 'Name, user, .*': 'PUMP' })
  await visitor.click('Search')
  await visitor.rows(CLIENTS, /^printer@/).waitFor({ state: 'hidden' })
  await visitor.rows(CLIENTS, /^pump-7/).waitFor()
}

/** A made-up problem of a group that makes progress in its other queues. */
async function stuckQueue(visitor: Visitor): Promise<void> {
  const finding = 'The queue belongs to member worker-1.'
  const problem = { severity: 'warning', kind: 'stuck', group: 'g', topic: 't', queue: 1, count: 5, finding }
  const json = { rows: [problem], notes: [], warnings: [], command: '' }
  await visitor.page.route('**/cluster/problems*', (route) => route.fulfill({ json }))
  await visitor.visit()
  await visitor.page.reload()
  await visitor.sees('Queue 1 of t stands still in group g.')
  await visitor.sees(finding)
}

async function stuckConsumers(visitor: Visitor): Promise<void> {
  await visitor.visit()
  const stuck = visitor
    .panel('Problems')
    .getByRole('listitem')
    .filter({ hasText: /Client invoice-worker@\S+ of queue invoices is stuck. Unacknowledged messages: 10/ })
  // a consumer is stuck after a minute
  await stuck.waitFor({ timeout: 120_000 })
  await visitor.sees('Device pump-7 is stuck. Unacknowledged messages: 7.')
  await visitor.sees(/Client printer@\S+ of queue labels is stuck. Unacknowledged messages: 3/)
  await visitor.rows('Largest backlogs', /invoicesStuck600/).waitFor()
  await visitor.examine('on-call-overview')
  await visitor.click('Open the queue', stuck)
  await visitor.rows('Consumers', /invoice-worker@.*guest1010/).waitFor()
  await visitor.examine('on-call-queue')
}

async function otherViews({ another }: CheckParts, origin: string): Promise<void> {
  for (const [name, options] of [
    ['phone', PHONE],
    ['phone-chinese', { ...PHONE, locale: 'zh-CN' }],
    ['chinese', { ...DESKTOP, locale: 'zh-CN' }],
  ] as const) {
    const other = await another(options, origin)
    for (const route of ['', 'clients']) {
      await other.visit(route)
      await other.page.getByRole('link', { name: 'pump-7' }).first().waitFor()
      await other.examine(`on-call-${route || 'overview'}-${name}`)
    }
    await other.page.goto('about:blank')
  }
}
