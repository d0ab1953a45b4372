import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { saltedHashOf } from '../../../auth/salted-hash.ts'
import { fullPermission, NO_GRANTS } from '../../../auth/vhost-grants.ts'
import { TestStomp } from './test-kit/test-stomp.ts'

const Q = '/queue/q'
const PERSISTENT = { persistent: 'true', receipt: 'r' }

const BAD_FRAMES = [
  ['invalid', 'HELLO\n\n'],
  ['invalid', 'CONNECT\n\n'],
  ['invalid r', 'SEND\nreceipt:r\n\n'],
  ['invalid', 'SEND\ndestination:q\na:\\t\n\n'],
  ['invalid', 'SEND\ndestination:q\npriority:high\n\n'],
  ['invalid', 'SEND\ndestination:q\ncontent-length:1\n\nab'],
  ['invalid', 'SEND\ndestination:q\ncontent-length:999999999\n\n'],
  ['invalid', 'SEND\ndestination:q\ntransaction:t\n\n'],
  ['invalid', `SEND\ndestination:q\n${'a:b\n'.repeat(17_000)}\n`],
  ['invalid', `SEND\ndestination:q\n\n${'a'.repeat(2 ** 22 + 1)}`],
  ['invalid r', 'ACK\nid:1\nreceipt:r\n\n'],
  ['invalid', 'SUBSCRIBE\ndestination:r\n\n\0SUBSCRIBE\ndestination:r\n\n'],
  ['unsupported', 'SEND\ndestination:q\nAMQ_SCHEDULED_REPEAT:2\n\n'],
  ['destination', 'SEND\ndestination:/other/q\n\n'],
  ['destination', 'SEND\ndestination:/queue/a.*\n\n'],
  ['selector', 'SUBSCRIBE\ndestination:q\nselector:a =\n\n'],
] as const

describe('a STOMP connection', () => {
  it('ends at a bad frame, after earlier receipts and before later frames', async (t) => {
    const stomp = await TestStomp.open(t)
    const watcher = await stomp.subscriber(Q)
    for (const [reason, frame] of BAD_FRAMES) {
      const client = await stomp.connect()
      client.connection.write(
        Buffer.from(`SEND\ndestination:q\nreceipt:1\n\na\0${frame}\0SEND\ndestination:q\n\nb\0`),
      )
      await stomp.expect(client, 'RECEIPT 1', `ERROR ${reason}`, 'closed')
      await stomp.expect(watcher, 'a')
    }
  })

  it('needs a valid CONNECT in time [sweep]', async (t) => {
    const stomp = await TestStomp.open(t)
    const silent = await stomp.dial()
    await stomp.connect({ 'client-id': 'c' })
    for (const [reason, headers] of [
      ['unsupported', { 'accept-version': '2.0' }],
      ['invalid', { 'heart-beat': '1' }],
      ['invalid', { login: 'a'.repeat(9000) }],
      ['clientId', { 'client-id': 'c' }],
    ] as const)
      await stomp.expect(await stomp.dial(headers), `ERROR ${reason}`, 'closed')
    await stomp.pass(11)
    await stomp.expect(silent, 'closed')
  })

  it('exchanges heart-beats [sweep]', async (t) => {
    const stomp = await TestStomp.open(t)
    const [client, without] = [await stomp.connect({ 'heart-beat': '10,4000' }), await stomp.connect()]
    assert.equal(client.frames[0]?.headers['heart-beat'], '4000,1000')
    for (let beat = 0; beat < 6; beat++) {
      await stomp.pass(2)
      client.connection.write(Buffer.from('\r\n'))
      await stomp.expect(client)
    }
    assert.ok(client.text.endsWith(`\0\n${'\n'.repeat(6)}`))
    await stomp.pass(3)
    await stomp.expect(client, 'ERROR unavailable', 'closed')
    assert.ok(without.text.endsWith('\0\n') && !without.isClosed)
  })

  it('has the permissions of its user, also after a change [sweep]', async (t) => {
    const stomp = await TestStomp.open(t)
    const { users } = stomp.accounts.tables
    const alice = { login: 'alice', passcode: 'a:\\c' }
    const grantsWith = (read: string) => ({
      ...NO_GRANTS,
      permissions: [{ ...fullPermission('/'), read, write: '^(q|new)$', configure: '^q$' }],
    })
    const guest = await stomp.connect()
    guest.publish('/queue/secret', 's')
    await stomp.leave(guest)
    users.create('alice', {
      hashes: { salted: saltedHashOf(alice.passcode, stomp.test.host.random) },
      grants: grantsWith('^(q|new)$'),
    })
    for (const login of [{}, { ...alice, passcode: 'wrong' }])
      await stomp.expect(await stomp.dial(login), 'ERROR security', 'closed')
    for (const destination of ['/queue/secret', '/amq/queue/secret', '/queue/new', '/topic/a'])
      for (const command of ['SEND', 'SUBSCRIBE']) {
        const client = await stomp.connect(alice)
        client.send(command, { destination })
        await stomp.expect(client, 'ERROR security', 'closed')
      }
    const [reader, sender] = [await stomp.subscriber('/queue/>', {}, alice), await stomp.connect(alice)]
    sender.publish(Q, 'a')
    await stomp.expect(reader, 'a')
    users.update('alice', { grants: grantsWith('other') })
    await stomp.pass(1)
    await stomp.expect(reader, 'ERROR security', 'closed')
    users.delete('alice')
    await stomp.pass(1)
    await stomp.expect(sender, 'ERROR unavailable', 'closed')
  })

  for (const direction of ['send', 'pull'])
    it(`waits for its ${direction} quota, and keeps the order`, async (t) => {
      const stomp = await TestStomp.open(t)
      const client = await stomp.subscriber(Q)
      stomp.test.broker.quotas.setRules(`${direction} client:guest 2/s`)
      client.publish(Q, 'abcdefghij')
      await stomp.pass(1)
      assert.ok(client.frames.length < 8)
      await stomp.pass(5)
      await stomp.expect(client, ...'abcdefghij')
    })

  it('can consume, but not send, while the disk is full', async (t) => {
    const stomp = await TestStomp.open(t)
    const sender = await stomp.connect()
    sender.publish(Q, 'a', PERSISTENT)
    await stomp.expect(sender, 'RECEIPT r')
    const free = await stomp.fillDisk()
    sender.publish(Q, 'b', PERSISTENT)
    await stomp.expect(sender, 'ERROR resource r', 'closed')
    const client = await stomp.subscriber(Q, { ack: 'client' })
    client.settle('ACK', 'a', { receipt: 'r' })
    await stomp.expect(client, 'a', 'RECEIPT r')
    await free()
    client.publish(Q, 'c')
    await stomp.expect(client, 'c')
  })

  for (const jmsSyncSends of [true, false])
    it(`gets persistent receipts ${jmsSyncSends ? 'after' : 'without'} a sync`, async (t) => {
      const stomp = await TestStomp.open(t, { stomp: { jmsSyncSends } })
      const [sender, committer] = [await stomp.connect(), await stomp.connect()]
      await stomp.subscriber(Q)
      const release = stomp.holdSyncs()
      sender.publish(Q, 'a', { receipt: 'transient' })
      await stomp.expect(sender, 'RECEIPT transient')
      sender.publish(Q, 'b', PERSISTENT)
      committer.send('BEGIN', { transaction: 't' })
      committer.publish(Q, 'c', { persistent: 'true', transaction: 't' })
      committer.send('COMMIT', { transaction: 't', receipt: 'r' })
      for (const isDue of [!jmsSyncSends, jmsSyncSends]) {
        for (const client of [sender, committer]) await stomp.expect(client, ...(isDue ? ['RECEIPT r'] : []))
        release()
      }
    })

  it('waits for memory with large frames, and for a consumer that does not read', async (t) => {
    const stomp = await TestStomp.open(t, { memory: { bufferBytes: 16 * 2 ** 20 } })
    const [slow, half] = [await stomp.subscriber(Q), 'x'.repeat(100_000)]
    const senders = []
    for (let count = 0; count < 8; count++) senders.push(await stomp.connect())
    slow.connection.pause()
    for (const part of [`SEND\ndestination:q\nreceipt:r\n\n${half}`, `${half}\0`]) {
      for (const { connection } of senders) connection.write(Buffer.from(part))
      await stomp.clock.advance(100)
    }
    for (const sender of senders) await stomp.expect(sender, 'RECEIPT r')
    slow.connection.resume()
    await stomp.expect(slow, ...senders.map(() => half + half))
  })

  it('creates no queue or subscription beyond jmsQueuesMax', async (t) => {
    const stomp = await TestStomp.open(t, { stomp: { jmsQueuesMax: 1 } })
    await stomp.subscriber(Q)
    for (const destination of ['/queue/r', '/topic/t', '/temp-queue/t'])
      await stomp.expect(await stomp.subscriber(destination), 'ERROR resource', 'closed')
    await stomp.expect(await stomp.subscriber(Q))
  })

  it('gets its outstanding receipts at a stop', async (t) => {
    const stomp = await TestStomp.open(t)
    const [client, idle] = [await stomp.connect(), await stomp.connect()]
    const release = stomp.holdSyncs()
    client.publish(Q, 'a', PERSISTENT)
    await stomp.expect(client)
    const drained = stomp.gateway.drain()
    await stomp.expect(idle, 'ERROR unavailable', 'closed')
    release()
    await stomp.expect(client, 'RECEIPT r', 'ERROR unavailable', 'closed')
    await drained
  })

  it('stores the frames of a client that closes without waiting for CONNECTED', async (t) => {
    const stomp = await TestStomp.open(t)
    const [watcher, client] = [await stomp.subscriber(Q), await stomp.dial({})]
    client.publish(Q, 'ab')
    client.connection.end()
    await stomp.expect(watcher, ...'ab')
  })
})
