import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { saltedHashOf } from '../../../auth/salted-hash.ts'
import { fullPermission, NO_GRANTS } from '../../../auth/vhost-grants.ts'
import { VhostSession } from '../jms/client/vhost-session.ts'
import { VhostPermit } from '../model/access/vhost-permit.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { DESTINATION_INFO, REMOVE_INFO } from './codec/commands.ts'
import { TestOpenWire } from './test-kit/test-openwire.ts'

const DENIED = 'refused java.lang.SecurityException'

async function withUsers(t: TestContext): Promise<TestOpenWire> {
  const site = await TestOpenWire.open(t)
  for (const name of ['alice', 'bob'])
    site.accounts.tables.users.create(name, {
      hashes: { salted: saltedHashOf(name, site.test.host.random) },
      grants: { ...NO_GRANTS, permissions: [{ ...fullPermission('/'), configure: '^$' }] },
    })
  return site
}

for (const kind of ['tempQueue', 'tempTopic'] as const)
  test(`only its user can create a ${kind} again`, async (t) => {
    const site = await withUsers(t)
    for (const [user, result] of [
      ['alice', 'ok'],
      ['bob', DENIED],
      ['alice', 'ok'],
    ] as const) {
      const client = await site.connect('a', { user, password: user })
      client.command(DESTINATION_INFO, { destinations: [{ kind, name: 'ID:a:1' }], needsResponse: true })
      await site.expect(client, result)
      client.connection.destroy()
      await site.expect(client, 'closed')
    }
  })

test('no client can create a name that the broker gives to temporary destinations', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  const [session] = site.test.broker.feature(amqpModel).jms.holders.values()
  assert.ok(session instanceof VhostSession)
  const ended = session.destinations.createTemporary('tempQueue')
  session.destinations.delete(ended)
  client.command(DESTINATION_INFO, { destinations: [ended], needsResponse: true })
  await site.expect(client, DENIED)
})

test('the audit log names the request that was refused', async (t) => {
  const site = await withUsers(t)
  site.accounts.tables.users.update('bob', {
    grants: {
      ...NO_GRANTS,
      permissions: [{ ...fullPermission('/'), configure: '^$', write: '^$', read: '^$' }],
    },
  })
  const audit = t.mock.method(VhostPermit.prototype, 'audit')
  const client = await site.connect('a', { user: 'bob', password: 'bob' })
  const queue = { destinations: [{ kind: 'queue', name: 'q' }], needsResponse: true } as const
  for (const isRemoval of [false, true]) client.command(DESTINATION_INFO, { ...queue, isRemoval })
  client.send('q', 'a', queue)
  client.consume('q', queue)
  await site.expect(client, DENIED, DENIED, DENIED, DENIED)
  assert.deepEqual(
    audit.mock.calls.map(
      ({ arguments: [request, subject, , outcome] }) => `${request} ${subject} ${outcome}`,
    ),
    ['queue.declare', 'queue.delete', 'send', 'consume'].map((request) => `${request} Queue:q refused`),
  )
})

test('a temporary topic cannot be deleted while it has a consumer', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  const topic = { destinations: [{ kind: 'tempTopic', name: 'ID:a:1' }], needsResponse: true } as const
  client.command(DESTINATION_INFO, topic)
  client.consume('', topic)
  client.command(DESTINATION_INFO, { ...topic, isRemoval: true })
  await site.expect(client, 'ok', 'ok', 'refused javax.jms.JMSException')
  client.command(REMOVE_INFO, { id: { consumer: client.id } })
  client.command(DESTINATION_INFO, { ...topic, isRemoval: true })
  await site.expect(client, 'ok')
  assert.equal(site.test.broker.queues.countOf('/'), 0)
})
