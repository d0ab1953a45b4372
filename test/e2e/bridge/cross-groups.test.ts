// The groups copy with TERN_POLL_FEEDS and TERN_STORE_COPIES.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ConfirmChannel, connect } from 'amqplib'
import { connectAsync } from 'mqtt'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { eventually, until } from '../../harness/eventually.ts'
import { JoinedCluster } from '../../harness/joined-cluster.ts'
import { ROOT } from '../guarded.ts'
import { guardedCluster } from '../guarded-cluster.ts'

describe('bindings and filters in a catalogue', () => {
  it('exchange messages with a topic of another group, without the keeper and across a leader change', async (t) => {
    const cluster = await JoinedCluster.start(
      t,
      { keeper: 1, home: 1, far: 3 },
      { amqpListenPort: '0', mqttListenPort: '0' },
    )
    await cluster
      .broker('keeper')
      .feature(amqpModel)
      .vhostDirectory.put('/', () => ({}), 'home')
    await cluster.cli.json('topic', 'create', 'orders', '--broker', 'far', '--queues', '1')
    await cluster.stop('keeper')
    const urlOf = (protocol: string): string =>
      `${protocol}://${cluster.leader('home').system?.listeners?.port(protocol).address}`
    const [connection, device] = [
      await connect(urlOf('amqp')),
      await connectAsync(urlOf('mqtt'), { reconnectPeriod: 0 }),
    ]
    const [queued, packets]: [string[], string[]] = [[], []]
    const producer = (await cluster.client()).producer()
    try {
      const channel = await connection.createConfirmChannel()
      await producer.send({ topic: 'orders', body: 'old' })
      await channel.assertQueue('q')
      await channel.bindQueue('q', 'amq.topic', 'orders.#')
      await channel.consume('q', (message) => queued.push(String(message?.content)), { noAck: true })
      await device
        .on('message', (_, body) => packets.push(String(body)))
        .subscribeAsync('orders/#', { qos: 1 })
      for (const round of [1, 2]) {
        channel.publish('amq.topic', 'orders.paid', Buffer.from(`amqp ${round}`))
        await channel.waitForConfirms()
        await device.publishAsync('orders/paid', `mqtt ${round}`, { qos: 1 })
        await eventually(() => cluster.leader('far').texts().includes(`mqtt ${round}`))
        await eventually(() => producer.send({ topic: 'orders', body: `rocketmq ${round}` }))
        await until(() => [queued, packets].every((got) => got.includes(`rocketmq ${round}`)))
        if (round === 1) await cluster.leader('far').crash()
      }
    } finally {
      await Promise.all([connection.close(), device.endAsync(true)])
    }
    const all = [1, 2].flatMap((round) => ['amqp', 'mqtt', 'rocketmq'].map((sender) => `${sender} ${round}`))
    assert.deepEqual(cluster.leader('far').texts(), ['old', ...all])
    // on a busy machine, a feed can begin early
    assert.deepEqual(
      [queued, packets].map((got) => got.filter((body) => body !== 'old')),
      [all, all],
    )
  })

  it('serve both spellings, keys and retained records of a topic of another group [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(
      t,
      { home: 1, far: 1 },
      { mqttListenPort: '0', kafkaListenPort: '0' },
    )
    const create =
      'topic create shop.orders --broker far --queues 1 --config ternmq.mqtt.name=key --config ternmq.mqtt.retain=all'
    await cluster.cli.json(...create.split(' '))
    const producer = (await cluster.client()).producer()
    await eventually(async () => {
      await producer.send({ topic: 'shop%orders', keys: ['shop.orders/d.1'], body: 'kept' })
      return cluster.broker('home').feature(mqttModel).sessions.counts.retained === 1
    })
    const address = cluster.leader('home').system?.listeners?.port('mqtt').address
    const device = await connectAsync(`mqtt://${address}`, { reconnectPeriod: 0 })
    const got: string[] = []
    try {
      await device
        .on('message', (name, body) => got.push(`${name} ${body}`))
        .subscribeAsync(['shop.orders/#', 'shop%orders/a'])
      await device.publishAsync('shop.orders/a', 'own', { qos: 1 })
      await until(() => got.includes('shop%orders/a own'))
    } finally {
      await device.endAsync(true)
    }
    assert.ok(got.includes('shop.orders/d.1 kept'))
    assert.deepEqual(
      got.filter((each) => each.endsWith('own')),
      ['shop.orders/a own', 'shop%orders/a own'],
    )
  })

  it('copy once with users, and across an election at the group of the host [sweep]', async (t) => {
    const { cluster, run } = await guardedCluster(
      t,
      { home: 3, far: 1 },
      { amqpListenPort: '0', haSecret: 'a-secret-of-the-group' },
    )
    await run('topic create orders --broker far --queues 1')
    const withChannel = async (work: (channel: ConfirmChannel) => Promise<unknown>): Promise<void> => {
      const address = cluster.leader('home').system?.listeners?.port('amqp').address
      const connection = await connect(`amqp://${ROOT.accessKey}:${ROOT.secretKey}@${address}`)
      await work(await connection.createConfirmChannel()).finally(() => connection.close())
    }
    const sent: string[] = []
    for (const round of [1, 2]) {
      await run(`message send orders ${round === 1 ? 'old' : 'meanwhile'}`)
      await eventually(() => cluster.leader('home'))
      await withChannel(async (channel) => {
        await channel.assertQueue('q')
        await channel.bindQueue('q', 'amq.topic', 'orders.#')
        await run(`message send orders far-${round}`)
        const bodies = Array.from({ length: 50 }, (_, index) => `${round}-${index}`)
        for (const body of bodies)
          channel.publish('amq.topic', 'orders', Buffer.from(body), { persistent: true })
        await channel.waitForConfirms()
        sent.push(`far-${round}`, ...bodies)
      })
      if (round === 1) await cluster.leader('home').crash()
    }
    const queued: string[] = []
    const check = (): void => {
      for (const got of [queued, cluster.leader('far').texts()])
        assert.deepEqual(got.filter((body) => body !== 'old').sort(), [...sent, 'meanwhile'].sort())
    }
    await withChannel(async (channel) => {
      await channel.consume('q', (message) => queued.push(String(message?.content)), { noAck: true })
      await eventually(check)
    })
  })
})
