// The rule between protocols: an explicit Deny follows the message, and a missing grant limits only the crossing.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { connect as connectAmqp } from 'amqplib'
import { connectAsync } from 'mqtt'
import rhea from 'rhea'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { GUARDED, ROOT } from '../e2e/guarded.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { drivers } from './drivers/drivers.ts'
import { PORTS } from './sites.ts'

/** All users have this password. */
const PASSWORD = ROOT.secretKey

class Site {
  readonly #t: TestContext
  readonly system: TestSystem
  readonly #cli: TestCli

  static async start(t: TestContext): Promise<Site> {
    const { linePort: _, ...ports } = PORTS
    const site = new Site(
      t,
      await TestSystem.start(t, { settings: { ...GUARDED, ...ports, amqpManagementPort: '0' } }),
    )
    await site.run(`acl create-user ann --password ${PASSWORD}`)
    await site.run('acl grant User:ann Vhost:/,Mqtt:# All')
    return site
  }

  constructor(t: TestContext, system: TestSystem) {
    this.#t = t
    this.system = system
    this.#cli = new TestCli(system)
    this.#cli.credentials = ROOT
  }

  run(line: string): Promise<unknown> {
    return this.#cli.json(...line.split(' '))
  }

  async problems(): Promise<string> {
    return (await this.#cli.run('cluster', 'problems', '--json')).out
  }

  async amqp(user: string) {
    const connection = await connectAmqp(`amqp://${user}:${PASSWORD}@${this.system.addressOf('amqp')}`)
    connection.on('error', () => undefined)
    return (await connection.createConfirmChannel()).on('error', () => undefined)
  }

  async mqtt(username: string) {
    const options = { username, password: PASSWORD, protocolVersion: 5 as const, reconnectPeriod: 0 }
    const client = await connectAsync(`mqtt://${this.system.addressOf('mqtt')}`, options)
    this.#t.after(() => client.endAsync(true))
    return client
  }

  async jms(username: string) {
    const at = endpointOf(this.system.addressOf('amqp'))
    const connection = rhea
      .create_container()
      .connect({ ...at, username, password: PASSWORD, reconnect: false })
    connection.on('disconnected', () => undefined).on('error', () => undefined)
    await once(connection, 'connection_open')
    return connection
  }
}

type Send = (topic: string, text: string) => Promise<unknown>

const ofLog =
  (protocol: string) =>
  async (site: Site): Promise<Send> => {
    const driver = drivers.find((each) => each.protocol === protocol) ?? assert.fail()
    return async (topic, text) => {
      const client = await driver.connect(site.system.addressOf(protocol), ROOT)
      await client.send(topic, text)
      await client.close()
    }
  }

const WRITERS: Record<string, (site: Site, user?: string) => Promise<Send>> = {
  rocketmq: ofLog('rocketmq'),
  kafka: ofLog('kafka'),
  async amqp(site, user = 'root') {
    const channel = await site.amqp(user)
    return (topic, text) => {
      channel.publish('amq.topic', topic, Buffer.from(text))
      return channel.waitForConfirms()
    }
  },
  async mqtt(site, user = 'root') {
    const client = await site.mqtt(user)
    return (topic, text) => client.publishAsync(topic, text, { qos: 1 })
  },
}

/** Subscribes to the messages of `payroll`, by that name or by a wildcard. */
type Read = (site: Site, user: string, isWildcard: boolean, got: (text: string) => void) => Promise<unknown>

const ofQueue =
  (options: object, via?: string): Read =>
  async (site, user, isWildcard, got) => {
    const channel = await site.amqp(user)
    const { queue } = await channel.assertQueue('', options)
    const key = isWildcard ? '#' : 'payroll.#'
    if (via) {
      const { exchange } = await channel.assertExchange(`${via}-${queue.slice(8)}`, 'fanout')
      await channel.bindExchange(exchange, 'amq.topic', key)
      await channel.bindQueue(queue, exchange, '')
    } else await channel.bindQueue(queue, 'amq.topic', key)
    await channel.consume(queue, (message) => got(String(message?.content)), { noAck: true })
  }

const ofFilter =
  (share: string): Read =>
  async (site, user, isWildcard, got) => {
    const client = await site.mqtt(user)
    client.on('message', (_, body) => got(String(body)))
    await client.subscribeAsync(
      `${share && `$share/${user}${isWildcard}/`}${isWildcard ? '#' : 'payroll/#'}`,
      { qos: 1 },
    )
  }

const READERS: Record<string, Read> = {
  'AMQP queue': ofQueue({}),
  'exclusive AMQP queue': ofQueue({ exclusive: true }),
  'AMQP queue behind an exchange': ofQueue({}, 'relay'),
  'MQTT filter': ofFilter(''),
  'shared MQTT filter': ofFilter('share'),
  async 'JMS topic'(site, user, isWildcard, got) {
    const source = { address: isWildcard ? '>' : 'payroll', capabilities: ['topic'] }
    const receiver = (await site.jms(user)).open_receiver({ source })
    receiver
      .on('message', ({ message }) => got(String(message.body.content ?? message.body)))
      .on('receiver_error', () => undefined)
    await once(receiver, 'receiver_open')
  },
}

/** @param isDenied whether a subscription by name may be refused at once */
async function subscribeAll(site: Site, user: string, isDenied = false): Promise<Map<string, string[]>> {
  const got = new Map<string, string[]>()
  for (const [reader, read] of Object.entries(READERS))
    for (const kind of ['by name', 'by wildcard']) {
      const texts: string[] = []
      got.set(`${reader} ${kind}`, texts)
      const subscribing = read(site, user, kind === 'by wildcard', (text) => texts.push(text))
      await (isDenied && kind === 'by name' ? Promise.allSettled([subscribing]) : subscribing)
    }
  return got
}

const DENIALS = [
  'acl grant User:ann Topic:payroll Sub --decision Deny',
  'acl grant User:ann Mqtt:payroll/# Sub --decision Deny',
  'device add-rule deny payroll/# --username ann --enforce',
]

describe('an explicit Deny follows the message', () => {
  for (const denial of DENIALS)
    for (const time of ['before', 'after'])
      it(`for each writer and reader, with "${denial}" ${time} the subscription [sweep]`, async (t) => {
        const site = await Site.start(t)
        await site.run('topic create payroll --queues 1')
        await site.run('acl grant User:ann Topic:payroll Sub')
        if (time === 'before') await site.run(denial)
        const got = {
          ann: await subscribeAll(site, 'ann', time === 'before'),
          root: await subscribeAll(site, 'root'),
        }
        if (time === 'after') await site.run(denial)
        for (const [name, writer] of Object.entries(WRITERS)) await (await writer(site))('payroll', name)
        const named = [...got.root].filter(([reader]) => reader.endsWith('by name'))
        await until(() => named.every(([, texts]) => texts.length === Object.keys(WRITERS).length))
        // each wildcard gets this message after those that it must not get
        await (await WRITERS.amqp?.(site))?.('news', 'last')
        const wide = [...got.ann].filter(([reader]) => reader.endsWith('by wildcard'))
        await until(() => wide.every(([, texts]) => texts.includes('last')))
        assert.deepEqual(
          [...got.ann].filter(([, texts]) => texts.some((text) => text !== 'last')),
          [],
        )
      })

  for (const denial of [
    'acl grant User:ann Topic:shop.users Sub --decision Deny',
    'acl grant User:ann Mqtt:shop.users/# Sub --decision Deny',
    'acl grant User:ann Mqtt:shop%users/# Sub --decision Deny',
    'device add-rule deny shop.users/# --username ann --enforce',
    'device add-rule deny shop%users/# --username ann --enforce',
  ])
    it(`under both spellings of a topic, with "${denial}" [sweep]`, async (t) => {
      const site = await Site.start(t)
      await site.run('topic create shop.users --queues 1')
      await site.run('acl grant User:ann Topic:* Sub')
      const got = { ann: [] as string[], root: [] as string[] }
      for (const [user, texts] of Object.entries(got)) {
        const [client, channel] = [await site.mqtt(user), await site.amqp(user)]
        client.on('message', (name) => texts.push(name))
        await client.subscribeAsync(['shop.users/#', 'shop%users/#', 'news'], { qos: 1 })
        const { queue } = await channel.assertQueue('')
        for (const key of ['shop/users.#', 'shop%users.#', 'news'])
          await channel.bindQueue(queue, 'amq.topic', key)
        await channel.consume(queue, (message) => texts.push(String(message?.fields.routingKey)))
      }
      await site.run(denial)
      const [mqtt, amqp] = [await WRITERS.mqtt?.(site), await WRITERS.amqp?.(site)]
      await (await WRITERS.kafka?.(site))?.('shop.users', 'x')
      for (const name of ['shop.users', 'shop%users']) await mqtt?.(name, 'x')
      await amqp?.('shop/users', 'x')
      await until(() => got.root.length === 16)
      await amqp?.('news', 'last')
      await until(() => got.ann.filter((name) => name === 'news').length === 2)
      assert.deepEqual(got.ann, ['news', 'news'])
    })

  it('also if its tag is too long for a routing key', async (t) => {
    const site = await Site.start(t)
    await site.run('topic create payroll --queues 1')
    await site.run('acl grant User:ann Topic:payroll Sub')
    await site.run('acl grant User:ann Mqtt:payroll/board/# Sub --decision Deny')
    const texts: string[] = []
    await READERS['AMQP queue']?.(site, 'ann', false, (text) => texts.push(text))
    for (const word of ['board', 'staff'])
      await site.run(`message send payroll ${word} --tag ${word}.${'x'.repeat(255)}`)
    await until(() => texts.length > 0)
    assert.deepEqual(texts, ['staff'])
  })

  it('and leaves it in the queue for other users, also as a dead letter', async (t) => {
    const site = await Site.start(t)
    await site.run('topic create payroll --queues 1')
    await site.run('acl grant User:ann Topic:payroll All --decision Deny')
    const [ann, root, send] = [await site.amqp('ann'), await site.amqp('root'), await WRITERS.amqp?.(site)]
    await ann.assertQueue('dead')
    await ann.assertQueue('brief', { messageTtl: 0, deadLetterExchange: '', deadLetterRoutingKey: 'dead' })
    await ann.assertQueue('all')
    for (const queue of ['brief', 'all']) await ann.bindQueue(queue, 'amq.topic', '#')
    for (const topic of ['payroll', 'news', 'payroll']) await send?.(topic, topic)
    const next = async (channel: typeof ann, queue: string) => {
      const message = await channel.get(queue, { noAck: true })
      return message && String(message.content)
    }
    while ((await root.checkQueue('dead')).messageCount < 3);
    for (const queue of ['all', 'dead'])
      assert.deepEqual(
        [await next(ann, queue), await next(ann, queue), await next(root, queue)],
        ['news', false, 'payroll'],
      )
    const texts: string[] = []
    await ann.consume('all', (message) => texts.push(String(message?.content)), { noAck: true })
    await send?.('news', 'later')
    await until(() => texts.length === 1)
    await site.run('acl revoke User:ann --resource Topic:payroll --yes')
    await until(() => texts.length === 2)
    assert.deepEqual(texts, ['later', 'payroll'])
  })

  it('into the topic of a stream, and into the pages of queue browse', async (t) => {
    const site = await Site.start(t)
    await site.run('topic create payroll --queues 1')
    await site.run('acl grant User:ann Topic:*,Group:*,Cluster:* Sub,Get')
    await site.run('acl grant User:ann Topic:payroll Sub,Get --decision Deny')
    const [channel, send] = [await site.amqp('root'), await WRITERS.amqp?.(site)]
    await channel.assertQueue('log', { arguments: { 'x-queue-type': 'stream' } })
    await channel.assertQueue('all')
    for (const queue of ['log', 'all']) await channel.bindQueue(queue, 'amq.topic', '#')
    for (const key of ['payroll.a', 'news.a', 'payroll.b', 'news.b']) await send?.(key, key)
    const ann = { accessKey: 'ann', secretKey: PASSWORD }
    for (const { connect, protocol } of drivers.filter((each) =>
      ['kafka', 'rocketmq'].includes(each.protocol),
    )) {
      const client = await connect(site.system.addressOf(protocol), ann)
      const { text } = await client.receive(
        protocol,
        protocol === 'kafka' ? 'amq.stream.log' : 'amq%stream%log',
      )
      assert.equal(text, 'news.a')
      await client.close()
    }
    const cli = new TestCli(site.system)
    cli.credentials = ann
    const keys = async (...words: string[]) =>
      (await cli.rows<{ routingKey: string }>('queue', 'browse', 'all', ...words)).map(
        ({ routingKey }) => routingKey,
      )
    assert.deepEqual(
      [await keys(), await keys('--skip', '1', '--max', '1')],
      [['news.a', 'news.b'], ['news.b']],
    )
  })

  it('and stops an open consumer of a denied queue before the next message', async (t) => {
    const site = await Site.start(t)
    const [ann, root] = [await site.amqp('ann'), await site.amqp('root')]
    await ann.assertQueue('jobs')
    await ann.consume('jobs', () => assert.fail('it has got a message'), { noAck: true })
    const closed = new Promise((resolve) => ann.on('close', resolve))
    await site.run('acl grant User:ann Queue:jobs Sub --decision Deny')
    root.sendToQueue('jobs', Buffer.from('one'))
    await closed
    assert.equal((await root.checkQueue('jobs')).messageCount, 1)
  })

  it('so that AMQP sends no command to the devices that MQTT denies', async (t) => {
    const site = await Site.start(t)
    await site.run('device add-rule deny doors/# --username ann --enforce')
    await (await site.mqtt('root')).subscribeAsync('#')
    const send = await WRITERS.amqp?.(site, 'ann')
    await send?.('lamps', 'on')
    await assert.rejects(async () => send?.('doors', 'open'))
  })
})

describe('revoking all rights', () => {
  it('closes MQTT although all devices have a rule, but not a later grant of amq.topic', async (t) => {
    const site = await Site.start(t)
    await site.run('device add-rule readwrite news/# --all --enforce')
    await site.run('acl revoke User:ann --yes')
    await site.run('acl grant User:ann Vhost:/ All')
    await assert.rejects(async () => (await WRITERS.mqtt?.(site, 'ann'))?.('news', 'refused'))
    const texts: string[] = []
    await READERS['AMQP queue']?.(site, 'ann', true, (text) => texts.push(text))
    await (await WRITERS.amqp?.(site))?.('news', 'one')
    await until(() => texts.includes('one'))
  })

  it('leaves no rule of a user that is then deleted, also by the API of RabbitMQ', async (t) => {
    const site = await Site.start(t)
    await site.run(`acl create-user bob --password ${PASSWORD}`)
    await site.run('device add-rule readwrite news/# --all --enforce')
    await site.run('device add-rule write doors/# --username bob')
    await site.run('acl revoke User:ann --yes')
    await site.run('acl delete-user ann --yes')
    const response = await fetch(`http://${site.system.addressOf('amqpManagement')}/api/users/bob`, {
      method: 'DELETE',
      headers: { authorization: `Basic ${btoa(`root:${PASSWORD}`)}` },
    })
    assert.equal(response.status, 204)
    assert.doesNotMatch(JSON.stringify(await site.run('device rules')), /ann|bob/)
  })
})

describe('a missing grant', () => {
  for (const writer of ['amqp', 'mqtt'])
    it(`limits only the crossing when a topic is created for the messages of ${writer}`, async (t) => {
      const site = await Site.start(t)
      const got: string[][] = []
      const subscribe = async () => {
        for (const read of Object.values(READERS)) {
          const texts: string[] = []
          if (read !== READERS['shared MQTT filter']) got.push(texts)
          await read(site, 'ann', false, (text) => texts.push(text))
        }
      }
      await subscribe()
      await site.run('topic create payroll --queues 1')
      await subscribe()
      await (await WRITERS.kafka?.(site))?.('payroll', 'secret')
      const send = await WRITERS[writer]?.(site, 'ann')
      await send?.('payroll', 'own')
      await until(() => got.every((texts) => texts.length > 0))
      assert.match(
        await site.problems(),
        /has not stored 1 message of ann[\s\S]*acl grant User:ann Topic:payroll Pub/,
      )
      assert.match(await site.problems(), /has not delivered \d+ messages to ann/)
      await site.run('acl grant User:ann Topic:payroll Pub')
      await send?.('payroll', 'stored')
      await until(() => got.every((texts) => texts.length > 1))
      assert.deepEqual(new Set(got.map(String)), new Set(['own,stored']))
      assert.doesNotMatch(await site.problems(), /has not stored/)
      assert.match(JSON.stringify(await site.run('topic summary')), /"payroll"[^}]*"messages":2/)
    })

  it('keeps records from a binding until it is repeated with the grant, and from a subscription that lost it', async (t) => {
    const site = await Site.start(t)
    await site.run('topic create payroll --queues 1')
    const [channel, send] = [await site.amqp('ann'), await WRITERS.kafka?.(site)]
    const texts: string[] = []
    await channel.assertQueue('own')
    await channel.bindQueue('own', 'amq.topic', 'payroll.#')
    await channel.consume('own', (message) => texts.push(String(message?.content)), { noAck: true })
    await site.run('acl grant User:ann Topic:payroll Sub')
    await channel.bindQueue('own', 'amq.topic', 'payroll.#')
    await send?.('payroll', 'granted')
    await until(() => texts.includes('granted'))
    const connection = await site.jms('ann')
    const resume = () =>
      connection.open_receiver({
        name: 'kept',
        source: { address: 'payroll', capabilities: ['topic'], durable: 2, expiry_policy: 'never' },
      })
    const first = resume()
    await once(first, 'receiver_open')
    first.detach()
    await site.run('acl revoke User:ann --resource Topic:payroll --yes')
    const [{ receiver }] = await once(resume(), 'receiver_error')
    assert.match(receiver.error.description, /Sub access to topic 'payroll' refused/)
  })

  it('refuses the client if the name of the topic is protected', async (t) => {
    const site = await Site.start(t)
    await site.run('topic create payroll --queues 1 --config ternmq.protected.name=true')
    for (const writer of ['amqp', 'mqtt'])
      await assert.rejects(async () => (await WRITERS[writer]?.(site, 'ann'))?.('payroll', 'x'))
    for (const reader of ['AMQP queue', 'MQTT filter'])
      await assert.rejects(async () => READERS[reader]?.(site, 'ann', false, assert.fail))
  })
})

describe('a reply through the default exchange', () => {
  it('needs the permissions for the response topic, and no others', async (t) => {
    const site = await Site.start(t)
    const device = await site.mqtt('root')
    const got: string[] = []
    await device.on('message', (_, body) => got.push(String(body))).subscribeAsync('door/#', { qos: 1 })
    const address = 'amq.topic/door.answer'
    const reply = async (user: string, key = address, options = {}): Promise<void> => {
      const channel = await site.amqp(user)
      channel.sendToQueue(key, Buffer.from(user), options)
      await channel.waitForConfirms()
    }
    for (const [user, resources] of [
      ['queues', 'Queue:*,Exchange:amq.default'],
      ['topics', 'Exchange:amq.topic'],
    ]) {
      await site.run(`acl create-user ${user} --password ${PASSWORD}`)
      await site.run(`acl grant User:${user} ${resources} Pub`)
    }
    await site.run('acl grant User:ann Mqtt:door/# Pub --decision Deny')
    for (const user of ['queues', 'ann']) await assert.rejects(reply(user), /channel closed/)
    for (const user of ['queues', 'topics', 'ann']) {
      await assert.rejects(reply(user, address, { CC: 'audit' }), /channel closed/)
      await assert.rejects(reply(user, 'audit', { BCC: address }), /channel closed/)
    }
    await reply('topics')
    await until(() => got.length > 0)
    assert.deepEqual(got, ['topics'])
  })
})
