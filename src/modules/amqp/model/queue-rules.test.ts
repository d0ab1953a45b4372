import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RELEASE } from '../../../base/release.ts'
import { runToEnd } from '../../../base/steps.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { Delivery, Receiver } from '../../../broker/queues/model/receiver.ts'
import { testHost } from '../../../broker/test-kit/broker-fixture.ts'
import { TestReceiver, textOf } from '../../../broker/test-kit/test-queues.ts'
import { ModuleFixture } from '../../test-kit/module-fixture.ts'
import { TEST_FORMAT, TestHosts, testMessage } from '../test-kit/test-hosts.ts'
import { findingRuleChanges } from './rule-changes.ts'
import { OPERATOR } from './types/clients.ts'

const [QUORUM, JMS] = [{ 'x-queue-type': 'quorum' }, { 'x-jms': 'queue' }]
const DLQ = 'ActiveMQ.DLQ'

class Scene extends TestHosts {
  /** The first character of a body is its priority, if it is a digit. */
  async send(name: string, bodies: Iterable<string>, ttlMs = -1): Promise<void> {
    for (const body of bodies) {
      const message = testMessage('', [name], { deliveryMode: 2 })
      message.setBody(Buffer.from(body))
      message.ttlMs = ttlMs
      this.host.publisher.publish(
        Object.assign(message, { priority: Number.parseInt(body, 10) || 0 }),
        OPERATOR,
      )
    }
    await this.pass(1)
  }

  async bodies(name: string): Promise<string> {
    const queue = this.host.queues.find(name)
    if (!queue) return 'missing'
    const browsing = this.fixture.broker.queues.browse(queue, { skip: 0, countMax: 100, bytesMax: 1e6 })
    return (await this.fixture.clock.advanceUntilSettled(browsing, 1000))
      .map((each) => textOf(each.message))
      .join('')
  }

  async join(queue: Queue, fields: Partial<Receiver>): Promise<TestReceiver> {
    const receiver = Object.assign(new TestReceiver(), { credit: 100 }, fields)
    receiver.subscription = this.fixture.broker.queues.subscribe(queue, receiver)
    await this.pass(1)
    return receiver
  }

  /** A consumer as JMS and STOMP have them. */
  failing(queue: Queue, fail: (delivery: Delivery) => void, returnsMax = 9): Promise<TestReceiver> {
    return this.join(queue, { jmsDefaults: { returnsMax }, deliver: (_, delivery) => fail(delivery) })
  }

  upgrade(): void {
    this.fixture.broker.store.features.upgrade(RELEASE.level)
    this.fixture.broker.queues.refreshRules()
  }
}

async function atLevel11(t: TestContext): Promise<Scene> {
  const host = testHost()
  const old = ModuleFixture.open({ host: { ...host, release: { ...RELEASE, level: 11 } } })
  await old.clock.advanceUntilSettled(old.close(), 60_000)
  return new Scene(t, ModuleFixture.open({ host }))
}

describe('a changed message-ttl', () => {
  it('leaves each message the time with which it has entered, also after restarts and restatements', async (t) => {
    const s = new Scene(t)
    s.queue('q')
    s.policy('p', { 'message-ttl': 60_000 })
    await s.send('q', 'a')
    s.policy('p', { 'message-ttl': 90_000 })
    await s.send('q', 'b')
    s.host.policies.delete('p')
    await s.send('q', 'c')
    s.policy('p', { 'message-ttl': 1 }, {}, s.host.operatorPolicies)
    await s.send('q', 'd')
    await s.restart()
    const { base } = s.fixture.broker.queues.exactBases ?? assert.fail()
    for (let count = 1; s.fixture.broker.queues.exactBases?.base === base; count++) {
      assert.ok(count < 5000, 'no restatement')
      s.exchange(`${count}`.padEnd(200), 'direct')
      await s.pass(5)
    }
    await s.restart()
    const seen: string[] = []
    for (const delayMs of [20_000, 45_000, 30_000]) {
      await s.pass(delayMs)
      seen.push(await s.bodies('q'))
    }
    assert.deepEqual(seen, ['abcd', 'bcd', 'cd'])
    assert.deepEqual((await s.join(s.queue('q'), {})).bodies, ['c'])
  })

  it('spares the backlog when a deletion uncovers it', async (t) => {
    const s = new Scene(t)
    s.policy('low', { 'message-ttl': 1 })
    s.policy('high', { 'max-length': 9 }, { priority: 1 })
    s.queue('q')
    await s.send('q', 'a')
    s.host.policies.delete('high')
    await s.pass(1000)
    assert.equal(await s.bodies('q'), 'a')
  })

  it('keeps one item for each time that a message needs, and the format of a store without a backlog', async (t) => {
    const s = new Scene(t)
    const list = s.queue('q').listAt(0)
    s.policy('p', { 'message-ttl': 60_000 })
    assert.ok(!s.fixture.broker.store.features.state.used.includes('queue-rules'))
    for (const ttlMs of [60_000, 60_000, 70_000, 80_000]) {
      await s.send('q', 'a')
      for (const each of [90_000, ttlMs]) s.policy('p', { 'message-ttl': each })
    }
    assert.deepEqual(
      list.ttls?.map(({ ttlMs }) => ttlMs),
      [60_000, 70_000],
    )
    assert.ok(s.fixture.broker.store.features.state.used.includes('queue-rules'))
  })
})

describe('a quorum queue', () => {
  it('without a limit keeps a requeued message at the back while it is idle, and purges it', async (t) => {
    const s = new Scene(t)
    const queue = s.queue('q', { ...QUORUM, 'x-delivery-limit': -1 })
    await s.send('q', 'abc')
    const seen: string[] = []
    for (const body of ['', 'd', '', '', '', '', '']) {
      const { bodies, got, subscription } = await s.join(queue, { credit: 1 })
      subscription?.cancel()
      got[0]?.delivery.requeue()
      seen.push(...bodies)
      await s.send('q', body)
      await s.pass(5000)
    }
    assert.deepEqual(seen, ['a', 'b', 'c', 'a*', 'b*', 'd', 'c*'])
    const picky = await s.join(queue, { accepts: (message) => textOf(message) !== 'b' })
    assert.deepEqual(picky.bodies, ['a*', 'c*', 'd*'])
    assert.deepEqual([s.host.queues.purge('q', OPERATOR), await s.bodies('q')], [1, ''])
  })

  it('without a limit lets no requeued message block another priority', async (t) => {
    const s = new Scene(t)
    const queue = s.queue('q', { ...QUORUM, 'x-delivery-limit': -1 })
    await s.send('q', '9ab')
    const consumer = await s.join(queue, { credit: 1 })
    while (consumer.got.length < 9) {
      consumer.got.at(-1)?.delivery.requeue()
      consumer.grant(1)
      await s.pass(1)
    }
    assert.equal(consumer.got.map(({ body }) => body).join(''), '9ab9ab9ab')
  })

  it('without a limit lets a new message of high priority pass a requeued one', async (t) => {
    const s = new Scene(t)
    const queue = s.queue('q', { ...QUORUM, 'x-delivery-limit': -1 })
    await s.send('q', '9ab')
    const { got } = await s.join(queue, { credit: 1 })
    got[0]?.delivery.requeue()
    await s.send('q', '8')
    assert.deepEqual((await s.join(queue, {})).bodies, ['8', 'a', 'b', '9*'])
  })

  it('has no default limit in a virtual host without one, whatever its policies are', async (t) => {
    const s = new Scene(t)
    const queues = [s.queue('q', QUORUM), s.queue('own', { ...QUORUM, 'x-delivery-limit': 3 })]
    const limits = () =>
      queues.map(({ name }) => s.host.queues.rulesOf(s.host.queues.get(name, OPERATOR)).returnsMax)
    s.hosts.put('/', { lacksDeliveryLimit: true })
    assert.deepEqual(limits(), [Number.POSITIVE_INFINITY, 3])
    s.policy('cap', { 'max-length': 9 }, {}, s.host.operatorPolicies)
    await s.restart()
    assert.deepEqual(limits(), [Number.POSITIVE_INFINITY, 3])
    s.hosts.put('/', { lacksDeliveryLimit: false })
    assert.deepEqual(limits(), [20, 3])
  })

  it('drops both priorities when it is full, in the ratio of its deliveries', async (t) => {
    const s = new Scene(t)
    s.queue('q', { ...QUORUM, 'x-max-length': 4 })
    for (const body of 'a5b6c789') await s.send('q', body)
    // RabbitMQ 4.2.5 keeps the same
    assert.equal(await s.bodies('q'), '89bc')
  })

  it('is in use while a message is unacknowledged, unlike a classic one', async (t) => {
    const s = new Scene(t)
    const queues = [
      s.queue('quorum', { ...QUORUM, 'x-expires': 1000 }),
      s.queue('classic', { 'x-expires': 1000 }),
    ]
    const held: Delivery[] = []
    for (const queue of queues) {
      await s.send(queue.name, 'ab')
      s.host.queues.take(queue, { deliver: (_, delivery) => held.push(delivery), empty: assert.fail })
    }
    await s.pass(10_000)
    held[0]?.ack()
    await s.pass(900)
    assert.deepEqual([await s.bodies('quorum'), await s.bodies('classic')], ['b', 'missing'])
    await s.pass(200)
    assert.equal(await s.bodies('quorum'), 'missing')
  })

  it('counts held dead letters towards its limit until they leave', async (t) => {
    const s = new Scene(t)
    const queue = s.queue('q', {
      ...{ ...QUORUM, 'x-message-ttl': 1, 'x-max-length': 3, 'x-overflow': 'reject-publish' },
      ...{ 'x-dead-letter-exchange': 'dead', 'x-dead-letter-strategy': 'at-least-once' },
    })
    for (const body of 'abcdefgh') await s.send('q', body).then(() => s.pass(700))
    assert.deepEqual([queue.published, s.host.queues.statusOf(queue).deadLettersHeld], [4, 4])
    s.exchange('dead', 'fanout')
    s.bind('dead', s.queue('parked').name)
    await s.pass(1100)
    await s.send('q', 'i').then(() => s.pass(10))
    assert.deepEqual([await s.bodies('parked'), s.host.queues.statusOf(queue).deadLettersHeld], ['abcdi', 0])
  })
})

describe('a message that a consumer of JMS gives up', () => {
  it('reaches the dead-letter queue from each kind of queue, also at level 11', async (t) => {
    const s = await atLevel11(t)
    const queues = [s.queue('a'), s.queue('b', QUORUM), s.queue('c', JMS), s.queue('d')]
    for (const queue of queues) {
      await s.failing(queue, (delivery) => (queue.name === 'd' ? delivery.reject('why') : delivery.requeue()))
      await s.send(queue.name, queue.name)
    }
    assert.deepEqual(
      [await s.bodies(DLQ), ...queues.map(({ delivered }) => delivered)],
      ['abcd', 10, 10, 10, 1],
    )
    const causes: unknown[] = []
    s.consume(s.queue(DLQ), (message) => causes.push(TEST_FORMAT.headersOf(message).dlqDeliveryFailureCause))
    await s.pass(1)
    assert.equal(causes.at(-1), 'why')
  })

  it('has no default limit if the client has its own, but that of a policy', async (t) => {
    const s = new Scene(t)
    s.policy('p', { 'jms-delivery-limit': 3 }, { pattern: 'b' })
    const queues = [s.queue('a', JMS), s.queue('b', JMS)]
    for (const queue of queues) {
      await s.failing(
        queue,
        (delivery) => queue.delivered < 30 && delivery.requeue(),
        Number.POSITIVE_INFINITY,
      )
      await s.send(queue.name, queue.name)
    }
    assert.deepEqual([await s.bodies(DLQ), ...queues.map(({ delivered }) => delivered)], ['b', 30, 3])
  })

  it('gets a queue of its own from one rule, and from there only the shared one', async (t) => {
    const s = new Scene(t)
    s.policy('p', { 'jms-dead-letter-queue': 'DLQ.{queue}' })
    const queues = [
      s.queue('a'),
      s.queue('$&', QUORUM),
      s.queue('t', {}, { isDurable: false }),
      s.queue('l'.repeat(255)),
    ]
    for (const queue of queues) {
      s.consume(queue, (_, delivery) => delivery.reject())
      await s.send(queue.name, queue.name.charAt(0))
    }
    assert.deepEqual(
      [await s.bodies('DLQ.a'), await s.bodies('DLQ.$&'), await s.bodies(DLQ)],
      ['a', '$', 'tl'],
    )
    const own = s.queue('DLQ.a')
    await s.failing(own, (delivery) => (own.delivered < 30 ? delivery.requeue() : delivery.reject()))
    await s.pass(1)
    assert.deepEqual(
      [own.delivered, await s.bodies('DLQ.DLQ.a'), await s.bodies(DLQ)],
      [30, 'missing', 'tla'],
    )
    assert.throws(() => s.policy('p', { 'jms-dead-letter-queue': '{queue}' }), /not a valid/)
  })

  it('has the same rules in a quorum queue that JMS has created', async (t) => {
    const s = new Scene(t)
    const queue = s.queue('q', { ...QUORUM, ...JMS, 'x-message-ttl': 1000 })
    await s.send('q', '195')
    assert.equal(await s.bodies('q'), '195')
    s.policy('p', { 'jms-priorities': true })
    assert.equal(await s.bodies('q'), '951')
    await s.pass(1000)
    await s.failing(queue, (delivery) => delivery.requeue())
    await s.send('q', 'a')
    assert.deepEqual([await s.bodies(DLQ), queue.delivered], ['951a', 10])
  })

  it('is safe from the other keys of the policy that names its dead-letter queue', async (t) => {
    const s = new Scene(t)
    s.policy('p', {
      'jms-dead-letter-queue': 'DLQ.{queue}',
      'message-ttl': 5,
      expires: 2000,
      'max-length': 9,
    })
    s.queue('a')
    await s.send('a', 'x')
    await s.pass(10_000)
    assert.deepEqual([await s.bodies('a'), await s.bodies('DLQ.a')], ['missing', 'x'])
  })

  it('is safe in a dead-letter queue that a worker has declared first, also from a lower policy', async (t) => {
    const s = new Scene(t)
    s.policy('low', { 'message-ttl': 1 })
    s.policy('p', { 'jms-dead-letter-queue': 'DLQ.{queue}' }, { priority: 1 })
    const early = s.queue('DLQ.b', QUORUM)
    await s.send(early.name, 'b').then(() => s.pass(1000))
    s.consume(early, (_, delivery) => early.delivered < 30 && delivery.requeue())
    await s.pass(10)
    assert.equal(early.delivered, 30)
  })

  it('meets no delivery limit of a policy in a dead-letter queue, and leaves it only for the shared one', async (t) => {
    const s = new Scene(t)
    s.policy('p', { 'jms-dead-letter-queue': 'DLQ.{queue}' })
    s.policy('limit', { 'delivery-limit': 5 }, {}, s.host.operatorPolicies)
    const own = s.queue('DLQ.a', QUORUM)
    s.consume(own, (_, delivery) => (own.delivered < 30 ? delivery.requeue() : delivery.reject()))
    await s.send(own.name, 'a')
    assert.deepEqual([own.delivered, await s.bodies(DLQ)], [30, 'a'])
  })

  it('follows a chain of dead-letter queues, and is kept there with a time to live of its own', async (t) => {
    const s = new Scene(t)
    s.policy('a', { 'jms-dead-letter-queue': 'work', 'message-ttl': 5 }, { pattern: '^delay', priority: 1 })
    s.policy('b', { 'jms-dead-letter-queue': 'dead', 'message-ttl': 5 }, { pattern: '^work' })
    await s.send(s.queue('delay').name, 'a').then(() => s.pass(100))
    assert.equal(await s.bodies('dead'), 'a')
    await s.send('dead', 'b', 60_000)
    await s.failing(s.queue('dead'), (delivery) => delivery.reject())
    assert.equal(await s.bodies(DLQ), 'ab')
  })

  it('is safe from a policy for all queues that names other dead-letter queues', async (t) => {
    const s = new Scene(t)
    s.policy('z', { 'jms-dead-letter-queue': 'DLQ.{queue}', 'max-length': 2 })
    s.policy('w', { 'jms-dead-letter-queue': 'dead' }, { pattern: '^w' })
    await s.failing(s.queue('w'), (delivery) => delivery.reject())
    await s.send('w', 'abcde')
    assert.equal(await s.bodies('dead'), 'abcde')
  })

  it('expires from a dead-letter queue into the shared one, unless its policy says to drop it', async (t) => {
    const s = new Scene(t)
    s.policy('a', { 'jms-dead-letter-queue': 'DLQ.{queue}' }, { pattern: '^.$' })
    s.policy('kept', { 'message-ttl': 50 }, { pattern: 'DLQ.a' })
    s.policy(
      'dropped',
      { 'message-ttl': 50, 'jms-dead-letter-queue': '', 'jms-delivery-limit': 1 },
      { pattern: 'DLQ.b' },
    )
    for (const name of 'ab') {
      await s.failing(s.queue(name), (delivery) => delivery.reject())
      await s.send(name, name)
    }
    const { got } = await s.join(s.queue('DLQ.b'), { credit: 1 })
    got[0]?.delivery.requeue()
    assert.equal(await s.bodies('DLQ.b'), 'b')
    await s.pass(100)
    assert.deepEqual([await s.bodies(DLQ), await s.bodies('DLQ.b')], ['a', ''])
  })

  it('waits while its dead-letter queue is full, if the policy that names that queue refuses', async (t) => {
    const s = new Scene(t)
    s.policy('p', { 'jms-dead-letter-queue': 'dead', overflow: 'reject-publish' })
    s.policy('cap', { 'max-length': 2 }, { pattern: '^dead' }, s.host.operatorPolicies)
    await s.failing(s.queue('q'), (delivery) => delivery.reject())
    await s.send('q', 'abcde')
    assert.deepEqual(
      [await s.bodies('dead'), s.host.queues.statusOf(s.queue('q')).deadLettersHeld],
      ['ab', 3],
    )
  })

  it('follows the policy for all queues out of a queue that another policy names', async (t) => {
    const s = new Scene(t)
    s.policy('all', { 'jms-dead-letter-queue': 'dead', 'jms-delivery-limit': 2 })
    s.policy('delay', { 'jms-dead-letter-queue': 'orders' }, { pattern: '^delay', priority: 5 })
    await s.failing(s.queue('orders'), (delivery) => delivery.requeue())
    await s.send('orders', 'a')
    assert.deepEqual([s.queue('orders').delivered, await s.bodies('dead')], [2, 'a'])
  })

  it('finds a dead-letter queue of the default type, which workers can declare', async (t) => {
    const s = new Scene(t)
    s.hosts.put('/', { defaultQueueType: 'quorum' })
    await s.failing(s.queue('q'), (delivery) => delivery.reject())
    await s.send('q', 'a')
    assert.equal(s.queue(DLQ).published, 1)
    s.hosts.put('/', { defaultQueueType: 'stream' })
    assert.equal(s.host.queues.jmsType, 'classic')
  })

  it('comes in the order of arrival from a declared quorum queue, unless that has asked for priorities', async (t) => {
    const s = new Scene(t)
    s.policy('p', { 'jms-priorities': true }, { pattern: 'ranked' })
    const orders: string[] = []
    for (const name of ['plain', 'ranked']) {
      await s.send(s.queue(name, QUORUM).name, '195')
      orders.push((await s.join(s.queue(name, QUORUM), { jmsDefaults: { returnsMax: 9 } })).bodies.join(''))
    }
    assert.deepEqual(orders, ['195', '951'])
  })

  it('gives consumers of other protocols no limit at a queue that JMS has created', async (t) => {
    const s = new Scene(t)
    const queue = s.queue('q', JMS)
    s.consume(queue, (_, delivery) => queue.delivered < 30 && delivery.release(true))
    await s.send('q', 'a')
    assert.deepEqual([queue.delivered, await s.bodies(DLQ)], [30, 'missing'])
  })

  it('is dropped as in RabbitMQ if another consumer rejects it', async (t) => {
    const s = new Scene(t)
    s.consume(s.queue('q'), (_, delivery) => delivery.reject())
    await s.send('q', 'a')
    assert.deepEqual([await s.bodies('q'), await s.bodies(DLQ)], ['', 'missing'])
  })
})

describe('feature level 12', () => {
  it('is needed for settings that 0.12.0 would misread', async (t) => {
    const s = await atLevel11(t)
    const own = 'DLQ.{queue}'
    assert.throws(() => s.policy('p', { 'jms-dead-letter-queue': own }), /queue-rules needs feature level 12/)
    for (const table of [{ 'x-jms-dead-letter-queue': own }, { ...JMS, ...QUORUM }])
      assert.throws(() => s.queue('q', table), /queue-rules needs feature level 12/)
  })

  it('is refused while a policy that begins to match could drop stored messages', async (t) => {
    const s = await atLevel11(t)
    const changes = () => runToEnd(findingRuleChanges(s.hosts.all()))
    await s.send(s.queue('q', QUORUM).name, 'ab')
    for (const key of ['message-ttl', 'expires', 'max-length', 'max-length-bytes']) {
      s.policy('p', { 'jms-delivery-limit': 5, [key]: 1 })
      assert.throws(changes, /would begin to apply to queue 'q'/)
    }
    s.policy('low', { 'max-length': 1, overflow: 'reject-publish' }, { priority: -1 })
    s.policy('p', { 'jms-delivery-limit': 5, 'max-length': 1 })
    assert.throws(changes, /would begin to apply to queue 'q'/)
    s.host.queues.purge('q', OPERATOR)
    assert.equal(changes().length, 1)
  })

  it('changes order, policy keys and times to live only with the upgrade, which lists the queues', async (t) => {
    const s = await atLevel11(t)
    s.policy('keys', { 'jms-dead-letter-queue': 'dead', 'jms-delivery-limit': 2 }, { pattern: '^keyed' })
    s.policy('ttl', { 'message-ttl': 60_000 }, { pattern: '^timed' })
    s.policy('kept', { 'jms-priorities': true }, { pattern: '^kept' })
    const tables = { jms: JMS, kept: JMS, keyed: {}, 'keyed-quorum': QUORUM, timed: {}, plain: {} }
    for (const [name, table] of Object.entries(tables)) await s.send(s.queue(name, table).name, '195')
    s.queue('timed-empty')
    s.policy('ttl', { 'message-ttl': 50_000 }, { pattern: '^timed' })
    const consumer = await s.join(s.queue('keyed'), { credit: 1 })
    consumer.got[0]?.delivery.reject()
    await s.pass(1)
    assert.deepEqual([await s.bodies('jms'), await s.bodies('dead')], ['951', 'missing'])
    assert.deepEqual(runToEnd(findingRuleChanges(s.hosts.all())), [
      "queue 'jms' in vhost '/': it delivers in the order of arrival, unless a policy sets jms-priorities.",
      "queue 'keyed' in vhost '/': dead letters without an exchange go to dead; a message dies after 2 deliveries.",
      `queue 'keyed-quorum' in vhost '/': its policy changes from {} to {"jms-dead-letter-queue":"dead","jms-delivery-limit":2}; dead letters without an exchange go to dead; a message dies after 2 deliveries.`,
      "queue 'timed' in vhost '/': its stored messages keep their time to live if the policy changes.",
    ])
    assert.equal(s.fixture.broker.store.features.state.format, 10)

    s.upgrade()
    s.policy('ttl', { 'message-ttl': 1 }, { pattern: '^timed' })
    consumer.grant(1)
    await s.pass(10)
    consumer.got[1]?.delivery.reject()
    await s.pass(10)
    const order = async (name: string) => (await s.join(s.queue(name), {})).bodies.join('')
    assert.deepEqual([await s.bodies('jms'), await order('jms'), await order('kept')], ['195', '195', '951'])
    assert.deepEqual([await s.bodies('dead'), await s.bodies('timed')], ['9', '195'])
  })
})
