import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import amqp from 'amqplib'
import { pem } from './scene.mjs'

const EVERYTHING = { configure: '.*', write: '.*', read: '.*' }
const PASSWORD = 'a-long-secret'

export const userChecks = {
  async 'no-guest'(s) {
    await assert.rejects(logIn(s, 'guest', 'guest'), /403 /)
  },

  async 'no-virtual-host'(s) {
    await s.broker.api('PUT', 'users/outsider', { password: PASSWORD, tags: '' })
    await assert.rejects(logIn(s, 'outsider'), /ConnectionClose|530/)
  },

  async permissions(s) {
    await addUser(s, 'limited', { configure: '^own', write: '^own', read: '^own' })
    const [connection, queue] = [await logIn(s, 'limited'), await s.queue()]
    const refuses = async (act, method, access) =>
      assert.equal(
        await s.refusal(act, connection),
        `403 ${method} ACCESS_REFUSED - ${access} in vhost '/' refused for user 'limited'`,
      )
    const channel = await s.newChannel(connection)
    await channel.assertQueue('own')
    await channel.assertExchange('own', 'fanout')
    await channel.bindQueue('own', 'own', '')
    channel.publish('own', '', Buffer.from('a'), { userId: 'limited' })
    await s.next('own', channel)
    await refuses((c) => c.deleteQueue(queue), '50.40', `configure access to queue '${queue}'`)
    await refuses((c) => c.get(queue), '60.70', `read access to queue '${queue}'`)
    await refuses(
      (c) => c.bindQueue('own', 'amq.direct', ''),
      '50.20',
      "read access to exchange 'amq.direct'",
    )
    await refuses(
      (c) => c.sendToQueue('own', Buffer.from('a')),
      '60.40',
      "write access to exchange 'amq.default'",
    )
  },

  async 'imported-definitions'(s) {
    const salt = Buffer.from('salt')
    const hash = Buffer.concat([salt, createHash('sha256').update(salt).update(PASSWORD).digest()])
    const common = { vhost: '/', name: 'imported', durable: true, auto_delete: false, arguments: {} }
    await s.broker.api('POST', 'definitions', {
      users: [
        {
          name: 'imported',
          password_hash: hash.toString('base64'),
          hashing_algorithm: 'rabbit_password_hashing_sha256',
          tags: [],
        },
      ],
      permissions: [{ user: 'imported', vhost: '/', ...EVERYTHING }],
      queues: [common],
      exchanges: [{ ...common, type: 'direct' }],
      bindings: [
        {
          vhost: '/',
          source: 'imported',
          destination: 'imported',
          destination_type: 'queue',
          routing_key: 'a',
          arguments: {},
        },
      ],
    })
    const channel = await s.newChannel(await logIn(s, 'imported'))
    channel.publish('imported', 'a', Buffer.from('a'))
    await s.holds('imported', ['a'])
  },

  async external(s) {
    const userId = 'TernMQ test client'
    await addUser(s, userId, EVERYTHING)
    const options = { ca: pem('ca.pem'), credentials: amqp.credentials.external() }
    await assert.rejects(s.connect(s.broker.tlsUrl, options))
    const connection = await s.connect(s.broker.tlsUrl, {
      ...options,
      cert: pem('client.pem'),
      key: pem('client.key'),
    })
    const [queue, channel] = [await s.queue(), await s.newChannel(connection)]
    channel.sendToQueue(queue, Buffer.from('a'), { userId })
    await s.holds(queue, ['a'])
  },
}

async function addUser(s, name, permissions) {
  await s.broker.api('PUT', `users/${name}`, { password: PASSWORD, tags: '' })
  await s.broker.api('PUT', `permissions/%2F/${name}`, permissions)
}

function logIn(s, name, password = PASSWORD) {
  return s.connect(s.broker.url, { credentials: amqp.credentials.plain(name, password) })
}
