import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { Client as StompClient } from '@stomp/stompjs'
import { type ConfirmChannel, connect, type Message } from 'amqplib'
import kafkajs from 'kafkajs'
import { connectAsync, type MqttClient } from 'mqtt'
import rhea from 'rhea'
import { WebSocket } from 'ws'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { ClientError } from '#ternmq/client/client-error.ts'
import { keyOf } from '#ternmq/modules/amqp/model/jms-message/destination.ts'
import { TestOpenWireClient } from '#ternmq/modules/amqp/openwire/test-kit/test-client.ts'
import { metricsPage } from '#ternmq/monitoring/test-kit/whole-page.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { subscriptionGroupConfig } from '#ternmq/protocol/model/subscription-group-config.ts'
import { dial } from '../gateways/drivers/driver.ts'
import { eventually, until } from '../harness/eventually.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'
import { Operator } from './operator.ts'

interface Site {
  readonly system: TestSystem
  readonly cli: Operator
  channel(name: string, login?: string): Promise<ConfirmChannel>
  device(clientId: string, options?: object): Promise<MqttClient>
}

/** The broker closes all connections at the end of the test. */
async function start(t: TestContext, given = {}, isWatched = false): Promise<Site> {
  const settings = { amqpListenPort: '0', mqttListenPort: '0', mqttSysIntervalSeconds: '0', ...given }
  const system = await TestSystem.start(t, { settings, isWatched })
  return {
    system,
    cli: new Operator(system),
    async channel(name, login = 'guest:guest') {
      const options = { clientProperties: { connection_name: name } }
      return (await connect(`amqp://${login}@${system.addressOf('amqp')}`, options)).createConfirmChannel()
    },
    device: (clientId, options) =>
      connectAsync(`mqtt://${system.addressOf('mqtt')}`, {
        clientId,
        clean: false,
        reconnectPeriod: 0,
        ...options,
      }),
  }
}

async function fill(channel: ConfirmChannel, queue: string, count: number): Promise<void> {
  for (let index = 0; index < count; index++) channel.sendToQueue(queue, Buffer.from('1234'))
  await channel.waitForConfirms()
}

/** A group with 3 unread messages, a queue with 6 and 1 dead letter, and an offline session with 2. */
async function shop(t: TestContext): Promise<Site> {
  const site = await start(t)
  const { cli, system } = site
  await cli.does('topic create orders --queues 1')
  system.broker?.groups.put(subscriptionGroupConfig('billing'))
  const client = await system.client()
  const extFields = { consumerGroup: 'billing', topic: 'orders', queueId: '0', commitOffset: '0' }
  for (const body of 'abc') await client.producer().send({ topic: 'orders', body })
  await client.admin.ask(`127.0.0.1:${system.brokerAddress.port}`, {
    code: RequestCode.UPDATE_CONSUMER_OFFSET,
    extFields,
  })
  const channel = await site.channel('shop')
  await channel.assertQueue('failed')
  await channel.assertQueue('invoices', { deadLetterExchange: '', deadLetterRoutingKey: 'failed' })
  await fill(channel, 'invoices', 7)
  channel.reject((await channel.get('invoices')) || assert.fail('no message'), false)
  await until(async () => (await channel.checkQueue('failed')).messageCount === 1)
  const lamp = await site.device('Lamp-1')
  await lamp.subscribeAsync('set/+', { qos: 1 })
  await cli.does('session disconnect Lamp-1', 'mqtt send set/a on', 'mqtt send set/a off')
  return site
}

describe('the overview', () => {
  it('adds up groups, queues and sessions, alike in status and top [sweep]', async (t) => {
    const { cli } = await shop(t)
    assert.deepEqual(await cli.sees('cluster overview', 'kind', 'name', 'state', 'backlog', 'deadLetters'), [
      'queue invoices noMembers 6 0',
      'group billing noMembers 3 0',
      'session Lamp-1 offline 2 ',
      'queue failed  0 1',
      'topic orders  3 ',
    ])
    assert.deepEqual(await cli.sees('cluster overview --max 1', 'name'), ['invoices', 'failed', 'orders'])
    for (const age of await cli.sees('cluster overview', 'ageSeconds')) assert.match(age, /^\d+$/)
    assert.deepEqual(await cli.sees('status', 'backlog', 'deadLetters', 'brokersUp'), ['11 1 1'])
    const totals = /All protocols: 11 unread messages, 1 dead letter, .* stored/
    const status = (await cli.run('status')).out
    assert.match(status, totals)
    assert.match(status, /critical: No consumer of group billing/)
    const top = (await cli.run('top', '--times', '1', '--interval-seconds', '1')).out
    assert.match(top, totals)
    assert.match(top, /^queue invoices .* 6$/m)
    // 3 in the topic, 7 and the dead letter in queues, and 2 by MQTT
    assert.deepEqual(await cli.sees('broker summary', 'inTotal', 'outTotal'), ['13 1'])
  })

  it('adds up the sessions that are too small for its rows', async (t) => {
    const { cli, device } = await start(t)
    for (let index = 0; index < 30; index++) {
      const lamp = await device(`lamp-${index}`)
      await lamp.subscribeAsync(['all', `own/${index}`], { qos: 1 })
      await lamp.endAsync()
    }
    await cli.does('mqtt send all x', 'mqtt send own/7 x', 'mqtt send own/7 x', 'mqtt send own/23 large')
    assert.deepEqual(await cli.sees('status --max 1', 'backlog', 'bytes'), ['33 37'])
    assert.deepEqual(await cli.sees('cluster overview --max 1', 'name'), ['lamp-7', 'lamp-23'])
  })

  it('finds all kinds by name, and has only the groups of a broker without the report', async (t) => {
    const { cli } = await shop(t)
    await cli.does('exchange create Invoicing --type topic')
    assert.deepEqual(await cli.sees('cluster search INVOIC', 'kind', 'name'), [
      'queue invoices',
      'exchange Invoicing',
    ])
    assert.deepEqual(await cli.sees('cluster search lamp', 'kind', 'broker'), ['session broker-a'])
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.TERN_REPORT_DESTINATIONS || code === RequestCode.TERN_REPORT_TROUBLES)
        throw new ClientError('notSupported', 'unknown request', { responseCode: 3 })
    }
    assert.deepEqual(await cli.sees('status', 'backlog'), ['3'])
  })

  it('finds a Kafka topic by its own name and by its alias, and a queue only by its name', async (t) => {
    const { cli } = await start(t, { kafkaListenPort: '0' })
    await cli.does('topic create shop.orders --queues 1', 'queue create shop%orders')
    assert.deepEqual(await cli.sees('cluster search Shop.Ord', 'kind'), ['topic'])
    assert.match((await cli.run('cluster', 'search', 'shop.orders')).out, /^topic +shop\.orders\b/m)
    assert.deepEqual((await cli.sees('cluster search shop%ord', 'kind')).sort(), ['queue', 'topic'])
  })

  it('takes the work queue behind a delay queue for no dead-letter queue', async (t) => {
    const site = await start(t)
    const channel = await site.channel('worker')
    await channel.assertQueue('work')
    await channel.assertQueue('wait', {
      messageTtl: 60_000,
      deadLetterExchange: '',
      deadLetterRoutingKey: 'work',
    })
    await channel.consume('work', () => undefined)
    await fill(channel, 'work', 2)
    assert.deepEqual(await site.cli.sees('status', 'backlog', 'deadLetters'), ['2 0'])
  })

  it('keeps the backlog of a retry loop whose workers are gone', async (t) => {
    const { channel: open, cli } = await start(t)
    const channel = await open('shop')
    const to = (queue: string): object => ({ deadLetterExchange: '', deadLetterRoutingKey: queue })
    await channel.assertQueue('work', to('retry'))
    await channel.assertQueue('retry', { ...to('work'), messageTtl: 600_000 })
    await channel.assertQueue('offers', { ...to('expired'), messageTtl: 600_000 })
    await channel.assertQueue('expired')
    for (const [queue, count] of Object.entries({ work: 4, retry: 2, expired: 1 }))
      await fill(channel, queue, count)
    assert.deepEqual(await cli.sees('status', 'backlog', 'deadLetters'), ['6 1'])
  })

  it('counts each stream once, in any virtual host', async (t) => {
    const { channel: open, cli, system } = await start(t)
    await cli.does('vhost create shop')
    const other = await connect(`amqp://${system.addressOf('amqp')}/shop`)
    for (const channel of [await open('root'), await other.createConfirmChannel()]) {
      await channel.assertQueue('log', { arguments: { 'x-queue-type': 'stream' } })
      await fill(channel, 'log', 2)
      await channel.prefetch(10)
      let count = 0
      await channel.consume('log', () => count++, { arguments: { 'x-stream-offset': 'first' } })
      await until(() => count === 2)
    }
    assert.deepEqual(await cli.sees('broker summary', 'inTotal', 'outTotal'), ['4 4'])
    const rows = await cli.sees('cluster overview', 'kind', 'vhost', 'bytes')
    assert.deepEqual(rows.flatMap((row) => /^(.*) [1-9]\d*$/.exec(row)?.[1] ?? []).sort(), [
      'queue shop',
      'topic ',
    ])
  })

  it('has queues in top also if topics and groups are larger [sweep]', async (t) => {
    const { cli } = await shop(t)
    await cli.does('queue delete invoices --yes', 'queue delete failed --yes')
    const { out } = await cli.run('top', '--times', '1', '--interval-seconds', '1', '--topics', '1')
    assert.match(out, /^session Lamp-1 .* 2$/m)
  })

  it('hides the clients of other users without the tag monitoring [sweep]', async (t) => {
    const settings = { ...GUARDED, kafkaListenPort: '0' }
    const { channel: open, cli, system } = await start(t, settings)
    cli.credentials = ROOT
    await cli.does(
      'acl create-user watcher --password watcher-secret',
      'acl grant User:watcher Cluster:* Get',
      'acl grant User:watcher Queue:jobs Sub',
      'topic create clicks --queues 1',
    )
    const channel = await open('', 'root:root-secret')
    await channel.assertQueue('jobs')
    await channel.consume('jobs', () => undefined)
    await fill(channel, 'jobs', 1)
    const producer = new kafkajs.Kafka({
      brokers: [system.addressOf('kafka')],
      sasl: { mechanism: 'plain', username: 'root', password: 'root-secret' },
      logLevel: kafkajs.logLevel.NOTHING,
      connectionTimeout: 30_000,
    }).producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
    await producer.connect()
    t.after(() => producer.disconnect())
    await producer.send({ topic: 'clicks', messages: [{ value: 'x' }] })
    const seen = async (): Promise<string> =>
      [
        ...(await cli.sees('client list', 'protocol', 'user')).filter((row) => row.startsWith('kafka')),
        ...(await cli.sees('cluster problems --stuck-seconds 0', 'client', 'address', 'finding')),
      ].join()
    assert.match(await seen(), /^kafka root,root@\S+ \S+ Client root@/)
    cli.credentials = { accessKey: 'watcher', secretKey: 'watcher-secret' }
    assert.match(await seen(), /^kafka , {2}A client of queue jobs /)
  })

  it('names only what the rights of a user show [sweep]', async (t) => {
    const site = await start(t, GUARDED)
    const { cli } = site
    cli.credentials = ROOT
    await cli.does(
      'acl create-user watcher --password watcher-secret',
      'acl grant User:watcher Cluster:* Get',
    )
    await cli.does('acl create-user clerk --password clerk-secret', 'acl grant User:clerk Queue:open Sub')
    await cli.does('topic create payroll --queues 1', 'message send payroll x')
    const channel = await site.channel('hr', 'root:root-secret')
    for (const name of ['open', 'salaries']) {
      await channel.assertQueue(name)
      await fill(channel, name, name.length)
    }
    await channel.consume('salaries', () => undefined)
    channel.publish('amq.direct', 'nowhere', Buffer.from('x'))
    await channel.waitForConfirms()
    await site.device('lamp', { username: 'root', password: 'root-secret' })
    const seen = async (): Promise<string[]> => [
      ...(await cli.sees('cluster search a', 'name')).filter((name) => !name.startsWith('amq.')).sort(),
      ...(await cli.sees('status', 'backlog')),
    ]
    const troubles = (): Promise<string[]> => cli.sees('cluster problems --stuck-seconds 0', 'kind')
    assert.deepEqual(await seen(), ['lamp', 'payroll', 'salaries', '12'])
    assert.deepEqual(await troubles(), ['stuckConsumer', 'unroutable', 'noConsumers'])
    cli.credentials = { accessKey: 'watcher', secretKey: 'watcher-secret' }
    assert.deepEqual(await seen(), ['lamp', 'payroll', '12'])
    assert.deepEqual(await troubles(), [])
    assert.doesNotMatch((await cli.run('cluster', 'overview', '--json')).out, /salaries|open/)
    assert.deepEqual((await cli.sees('client list', 'protocol', 'user', 'uses')).slice(0, 2), [
      'amqp  ',
      'amqp  ',
    ])
    cli.credentials = { accessKey: 'clerk', secretKey: 'clerk-secret' }
    assert.deepEqual(await seen(), ['4'])
  })
})

it('the lists of delays name the exchange of a delayed AMQP message', async (t) => {
  const { channel: open, cli } = await start(t)
  const channel = await open('shop')
  await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } })
  channel.publish('later', '', Buffer.from('x'), { headers: { 'x-delay': 600_000 } })
  await channel.waitForConfirms()
  await until(
    async () => (await cli.sees('delay summary', 'exchange', 'vhost', 'pending')).join() === 'later / 1',
  )
  assert.deepEqual(await cli.sees('delay list', 'exchange', 'vhost'), ['later /'])
})

it('sessions and exchanges have rates [sweep]', async (t) => {
  const { channel: open, cli, device } = await start(t)
  const [channel, lamp, pump] = [await open('shop'), await device('lamp'), await device('pump')]
  await lamp.subscribeAsync('set', { qos: 1 })
  /** Shows a rate only as its sign, because the test cannot place its messages in one interval. */
  const signs = async (command: string, name: string, ...rates: string[]): Promise<string> =>
    (await cli.sees(command, name, ...rates)).map((row) => row.replaceAll(/ [\d.]*[1-9][\d.]*/g, ' +')).join()
  await eventually(async () => {
    await pump.publishAsync('set', 'on', { qos: 1 })
    channel.publish('amq.direct', 'typo', Buffer.from('x'))
    await fill(channel, (await channel.assertQueue('jobs')).queue, 1)
    const rates = ['inPerSecond', 'outPerSecond']
    assert.equal(await signs('session list --sort inPerSecond', 'session', ...rates), 'pump + 0,lamp 0 +')
    assert.equal(
      await signs('exchange list --contains amq.d', 'exchange', 'inPerSecond', 'unroutablePerSecond'),
      'amq.default + 0,amq.direct + +',
    )
    assert.match(await signs('cluster overview', 'name', ...rates), /^(?=.*pump \+ 0)(?=.*lamp 0 \+)/)
  })
})

it('a record from MQTT has the address of its device', async (t) => {
  const { cli, device } = await start(t)
  await cli.does('topic create plant --queues 1')
  await (await device('pump')).publishAsync('plant/pump', 'on', { qos: 1 })
  const [address] = await cli.sees('session show pump', 'address')
  assert.deepEqual(await cli.sees('message browse plant', 'bornHost'), [address])
})

describe('problems', () => {
  const problems = (cli: Operator, ...fields: string[]): Promise<string[]> =>
    cli.sees('cluster problems --stuck-seconds 0', ...fields)

  it('name the client of a stuck queue until it acknowledges', async (t) => {
    const { channel: open, cli } = await start(t)
    const channel = await open('invoice-worker')
    const held: Message[] = []
    await channel.assertQueue('-jobs')
    await channel.prefetch(2)
    const { consumerTag } = await channel.consume('-jobs', (message) => void (message && held.push(message)))
    await fill(channel, '-jobs', 5)
    await until(() => held.length === 2)
    assert.deepEqual(await cli.sees('cluster problems'), [])
    assert.deepEqual(await problems(cli, 'severity', 'kind', 'count', 'command'), [
      'critical stuckConsumer 2 ternmq queue consumers -- -jobs',
    ])
    assert.match(
      (await problems(cli, 'finding')).join(),
      /^Client invoice-worker@\S+ of queue -jobs .* 2 unacknowledged messages.* 5 messages, the oldest from /,
    )
    assert.deepEqual(await cli.sees('client list', 'kind', 'user', 'library', 'uses'), [
      'consumer guest amqplib queue -jobs',
      'producer guest amqplib queue -jobs',
    ])
    await channel.purgeQueue('-jobs')
    assert.deepEqual(await problems(cli, 'severity'), ['warning'])
    channel.ackAll()
    await channel.checkQueue('-jobs')
    assert.deepEqual(await problems(cli), [])
    await channel.cancel(consumerTag)
  })

  /** Each starts a client named `hung` that takes messages from the queue `jobs`, and acknowledges none. */
  const hungClients: Record<string, (system: TestSystem, t: TestContext) => Promise<void> | void> = {
    'AMQP 1.0'(system) {
      const connection = rhea
        .create_container({ id: 'hung' })
        .connect({ ...endpointOf(system.addressOf('amqp')), reconnect: false })
      connection.on('disconnected', () => undefined).on('connection_error', () => undefined)
      connection.open_receiver({ source: 'jobs', autoaccept: false, credit_window: 0 }).add_credit(2)
    },
    STOMP(system, t) {
      const client: StompClient = new StompClient({
        webSocketFactory: () => new WebSocket(`ws://${system.addressOf('stomp')}`, ['v12.stomp']),
        connectHeaders: { 'client-id': 'hung' },
        reconnectDelay: 0,
        onConnect: () =>
          client.subscribe('/queue/jobs', () => undefined, { ack: 'client', 'prefetch-count': '2' }),
      })
      client.activate()
      t.after(() => client.deactivate({ force: true }))
    },
    async OpenWire(system) {
      const client = new TestOpenWireClient(await dial(system.addressOf('openwire')), 'hung')
      client.greet()
      client.logIn({ clientId: 'hung' })
      client.consume('jobs', { prefetch: 2 })
    },
  }
  for (const [protocol, hang] of Object.entries(hungClients))
    it(`name a stuck consumer of ${protocol}`, async (t) => {
      const { channel: open, cli, system } = await start(t, { openwireListenPort: '0', stompListenPort: '0' })
      const channel = await open('shop')
      await channel.assertQueue('jobs')
      await fill(channel, 'jobs', 5)
      await hang(system, t)
      await until(async () => (await channel.checkQueue('jobs')).messageCount === 3)
      assert.deepEqual(await cli.sees('cluster problems'), [])
      assert.match(
        (await problems(cli, 'severity', 'kind', 'queueName', 'count', 'client')).join(),
        /^critical stuckConsumer jobs 2 hung@\S+$/,
      )
    })

  it('are critical for a stuck single active consumer, but do not fail doctor [sweep]', async (t) => {
    const { channel: open, cli } = await start(t)
    const channel = await open('worker')
    await channel.assertQueue('jobs', { arguments: { 'x-single-active-consumer': true } })
    await channel.prefetch(1)
    for (let count = 0; count < 2; count++) await channel.consume('jobs', () => undefined)
    await fill(channel, 'jobs', 3)
    assert.deepEqual(await problems(cli, 'severity', 'kind'), ['critical stuckConsumer'])
    cli.onRequest = ({ code, extFields }) => {
      if (code === RequestCode.TERN_REPORT_TROUBLES) Object.assign(extFields ?? {}, { stuckMs: '0' })
    }
    assert.match((await cli.sees('doctor --read-only', 'finding')).join(), /Warning: Client worker@/)
  })

  it('leave out broadcasts without listeners, unless they are mandatory', async (t) => {
    const { channel: open, cli } = await start(t)
    const channel = await open('shop')
    await channel.assertExchange('celeryev', 'topic')
    for (const exchange of ['celeryev', 'amq.fanout']) channel.publish(exchange, 'a', Buffer.from('x'))
    channel.publish('', keyOf({ kind: 'tempTopic', name: 'gone' }), Buffer.from('x'))
    await channel.waitForConfirms()
    assert.deepEqual(await problems(cli), [])
    channel.publish('celeryev', 'a', Buffer.from('x'), { mandatory: true })
    await fill(channel, 'typo', 1)
    assert.deepEqual(await problems(cli, 'exchange', 'count'), ['amq.default 2', 'celeryev 2'])
  })

  it('keep their alert when larger ones fill the list [sweep]', async (t) => {
    const { channel: open, cli } = await start(t, { alertAfterMs: '0', alertCheckIntervalMs: '100' }, true)
    const channel = await open('shop')
    const alerts = (): Promise<string[]> => cli.sees('broker alerts', 'subject')
    await fill(channel, 'typo', 1)
    await until(async () => (await alerts()).includes('/amq.default'))
    for (let index = 0; index < 100; index++) {
      await channel.assertExchange(`e${index}`, 'direct', { durable: false })
      for (const key of 'ab') channel.publish(`e${index}`, key, Buffer.from('x'))
    }
    await until(async () => (await alerts()).includes('/e99'))
    assert.ok((await alerts()).includes('/amq.default'))
  })

  for (const clean of [false, true])
    it(`name a device that acknowledges nothing, with clean=${clean}`, async (t) => {
      const { cli, device } = await start(t)
      const pump = await device('pump', { clean })
      pump.handleMessage = () => undefined
      await pump.subscribeAsync('set', { qos: 1 })
      await cli.does('mqtt send set a', 'mqtt send set b')
      assert.deepEqual(await cli.sees('cluster problems'), [])
      assert.deepEqual(await problems(cli, 'kind', 'session', 'count'), ['stuckSession pump 2'])
      assert.deepEqual(await cli.sees('client list', 'client', 'kind', 'uses'), [
        'pump consumer session pump',
      ])
      pump.end(true)
    })

  it('include unroutable messages and takeovers, also in doctor and alerts [sweep]', async (t) => {
    const {
      channel: open,
      cli,
      device,
      system,
    } = await start(t, { alertAfterMs: '0', alertCheckIntervalMs: '100' }, true)
    const channel = await open('shop')
    await channel.assertExchange('paid', 'direct')
    for (const exchange of ['paid', 'paid', 'amq.topic']) channel.publish(exchange, 'typo', Buffer.from('x'))
    await channel.waitForConfirms()
    for (let count = 0; count < 5; count++) await device('twin')
    assert.deepEqual(await problems(cli, 'kind', 'exchange', 'count'), ['unroutable paid 2'])
    assert.deepEqual(await cli.sees('exchange show amq.topic', 'published', 'unroutable'), ['1 1'])
    const { text } = await metricsPage(system.broker ?? assert.fail('no broker'))
    assert.match(text, /^ternmq_exchanges_unroutable_total\S* 3$/m)
    await device('twin')
    assert.deepEqual((await problems(cli, 'kind', 'session', 'count'))[1], 'takeovers twin 5')
    assert.deepEqual(await cli.sees('session show twin', 'takeovers'), ['5'])
    assert.match(
      (await cli.sees('doctor --read-only', 'finding')).join(),
      /Exchange paid .*MQTT session twin was taken/,
    )
    const alerts = async (): Promise<string> =>
      (await cli.sees('broker alerts', 'kind', 'subject'))
        .filter((each) => /^(unr|take)/.test(each))
        .sort()
        .join()
    await until(async () => (await alerts()) === 'takeovers twin,unroutable /paid')
    assert.match(
      (await cli.sees('broker alerts', 'finding')).join(),
      /twin was taken over [^:]* ago\. If two/,
    )
    await cli.does('session disconnect twin')
    await until(async () => (await alerts()) === 'unroutable /paid')
  })
})
