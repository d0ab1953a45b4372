import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { saltedHashOf } from '../../../auth/salted-hash.ts'
import { fullPermission, NO_GRANTS } from '../../../auth/vhost-grants.ts'
import { IgnoredRequestLog } from '../../contract/ignored.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { OPERATOR } from '../model/types/clients.ts'
import { TestStomp } from './test-kit/test-stomp.ts'

const [Q, T] = ['/queue/q', '/topic/t']
const KEPT = { durable: 'true', 'auto-delete': 'false' }

describe("RabbitMQ's queue headers", () => {
  it('apply to the queue of a subscription', async (t) => {
    const stomp = await TestStomp.open(t)
    const headers = { ...KEPT, 'x-max-length': 2, 'x-queue-type': 'quorum' }
    await stomp.leave(await stomp.subscriber(T, headers))
    const sender = await stomp.connect()
    sender.publish(T, 'abc')
    await stomp.leave(sender)
    await stomp.expect(await stomp.subscriber(T, headers), 'b', 'c')
  })

  it('refuse only another dead-letter exchange for a queue with the rules of JMS', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber(Q)
    client.publish(Q, 'a', { 'x-message-ttl': 5 })
    await stomp.expect(client, 'a')
    await stomp.expect(
      await stomp.subscriber(Q, { 'x-dead-letter-exchange': 'x' }),
      'ERROR invalid',
      'closed',
    )
  })

  it('leave a named subscription of 0.12.0 in use, until it is deleted', async (t) => {
    const stomp = await TestStomp.open(t)
    const { queues } = stomp.test.broker.feature(amqpModel).vhosts.get('/')
    const flags = { isDurable: true, isExclusive: false, isAutoDelete: false }
    queues.declare({ name: 'jms.durable..c', ...flags, arguments: { 'x-jms': 'shared' } }, OPERATOR)
    const [sender, named] = [await stomp.connect(), { ...KEPT, 'x-queue-name': 'c' }]
    sender.publish('/amq/queue/jms.durable..c', ['old'])
    const client = await stomp.subscriber(T, named)
    await stomp.expect(client, 'old')
    client.send('UNSUBSCRIBE', { id: 's', ...named })
    client.send('SUBSCRIBE', { id: 's', destination: T, ...named })
    await stomp.expect(client)
    assert.deepEqual(
      Array.from(queues.all(), ({ name }) => name),
      ['c'],
    )
  })

  it('need the permissions for the queue and its dead-letter exchange', async (t) => {
    const stomp = await TestStomp.open(t)
    const alice = { login: 'alice', passcode: 'a' }
    const grantsWith = (read: string) => ({
      ...NO_GRANTS,
      permissions: [{ ...fullPermission('/'), read, write: '^(c|q|r)$', configure: '^(c|q|w)$' }],
    })
    const { users } = stomp.accounts.tables
    const hashes = { salted: saltedHashOf('a', stomp.test.host.random) }
    users.create('alice', { hashes, grants: grantsWith('^(c|q|r|w|amq.topic)$') })
    const dead = { 'x-dead-letter-exchange': 'amq.fanout' }
    for (const [destination, headers] of [
      [Q, dead],
      [T, dead],
      [T, { 'x-queue-name': 'r' }],
      [T, { 'x-queue-name': 'w' }],
    ] as const)
      await stomp.expect(await stomp.subscriber(destination, headers, alice), 'ERROR security', 'closed')
    assert.equal(stomp.test.broker.feature(amqpModel).vhosts.get('/').queues.count, 0)
    const client = await stomp.subscriber(T, { 'x-queue-name': 'c' }, alice)
    await stomp.expect(client)
    users.update('alice', { grants: grantsWith('^amq.topic$') })
    await stomp.pass(1)
    await stomp.expect(client, 'ERROR security', 'closed')
  })
})

describe('a STOMP header without an effect', () => {
  it('is logged, unlike those that apply', async (t) => {
    const stomp = await TestStomp.open(t)
    const { mock } = t.mock.method(IgnoredRequestLog.prototype, 'logOnce')
    const used = {
      'activemq.prefetchSize': 1,
      'x-priority': 1,
      'x-max-length': 9,
      'x-queue-name': 'c',
      own: 1,
    }
    const client = await stomp.subscriber(T, used, { host: '/' })
    client.publish(Q, 'a', { 'x-own': 1, persistent: 'true' })
    await stomp.expect(client)
    assert.equal(mock.callCount(), 0)
    await stomp.subscriber('/amq/queue/q', {
      ...used,
      'activemq.retroactive': 'true',
      transformation: 'jms-json',
    })
    await stomp.subscriber('/topic/ActiveMQ.Advisory.Consumer.Queue.q', {}, { host: '/' })
    client.publish(Q, 'b', { 'user-id': 'me' })
    await stomp.expect(client)
    assert.deepEqual(
      mock.calls.map((call) => String(call.arguments[0]).replace('the STOMP header ', '')),
      [
        'host with a name that no virtual host has',
        ...['x-max-length', 'x-queue-name', 'activemq.retroactive', 'transformation'].map(
          (name) => `${name} in SUBSCRIBE`,
        ),
        'a subscription to ActiveMQ.Advisory.Consumer',
        'user-id in SEND',
      ],
    )
  })
})
