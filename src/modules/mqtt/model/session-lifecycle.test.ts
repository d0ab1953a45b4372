import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CLEAN, SessionsFixture, topicMessage, willOf } from '../test-kit/test-sessions.ts'
import { DEFAULT_LIMITS } from './types/limits.ts'
import { PERMIT_ALL } from './types/permit.ts'

describe('a persistent session', () => {
  it('resends in order with the same packet ids', async () => {
    const test = new SessionsFixture()
    const first = await test.subscriber('c', 'a')
    for (const body of '123') test.send('a', body)
    await test.pass(0)
    first.client.acknowledged(first.packetIds[1] as number)
    for (const how of [undefined, 'kill', 'stop'] as const) {
      if (how) await test.restart(how)
      const link = await test.connect('c')
      assert.deepEqual([link.client.isResumed, link.bodies], [true, ['1*', '3*']])
      assert.deepEqual(link.packetIds, first.packetIds.toSpliced(1, 1))
    }
    const fresh = await test.connect('c', { isCleanStart: true })
    assert.deepEqual([fresh.client.isResumed, fresh.bodies, test.send('a', '')], [false, [], 'noSubscribers'])
  })

  it('is named as a holder of disk space, with the command that deletes it', async () => {
    const test = new SessionsFixture()
    await test.subscriber('my laptop', '#')
    test.send('a', 'x'.repeat(2048))
    await test.pass(0)
    const { broker, clock } = test.test
    await clock.advanceUntilSettled(broker.retention.holders.update(), 1000)
    assert.match(
      broker.retention.holders.text,
      /: MQTT session 'my laptop' 2 KiB \(ternmq session delete 'my laptop'\)$/,
    )
  })

  it('keeps both directions of QoS 2 through a crash', async () => {
    const test = new SessionsFixture()
    const first = await test.subscriber('c', 'a', 2)
    for (const id of [1, 2]) first.client.publish(topicMessage('a', `${id}`), 2, false, id)
    await test.pass(0)
    first.answer()
    assert.deepEqual(first.releases, [])
    await test.pass(0)
    await test.restart('kill')
    const link = await test.connect('c')
    assert.deepEqual([first.releases, link.releases], [first.packetIds, first.packetIds])
    link.client.publish(topicMessage('a', '1'), 2, false, 1)
    assert.deepEqual([link.client.release(1), link.client.release(1)], [true, false])
    link.client.publish(topicMessage('a', '3'), 2, false, 1)
    assert.deepEqual(await test.drain(link), ['3'])
    await test.restart('kill')
    assert.deepEqual((await test.connect('c')).releases, [])
  })

  it('uses a packet id again only when the end of its last use is stored [sweep]', async () => {
    const test = new SessionsFixture({ commitLogFileBytes: 2 ** 24, consumeQueueFileBytes: 2_000_000 })
    const link = await test.subscriber('c', 'a', 2)
    test.send('a', '1', 2)
    for (let part = 0; part < 14; part++, await test.pass(0)) test.publish('other', 'x'.repeat(65_534 / 14))
    test.send('a', '2', 2)
    for (let round = 0; round < 2; round++) {
      await test.pass(0)
      link.answer()
    }
    test.send('a', '3', 0)
    assert.deepEqual(link.bodies, ['1'])
    assert.deepEqual([await test.drain(link), link.packetIds], [[...'123'], [1, 1, 0]])
  })

  it('pauses at the limit of QoS 2, which does not count QoS 1 [sweep]', async () => {
    for (const request of [CLEAN, {}]) {
      const test = new SessionsFixture()
      const link = await test.subscriber('c', '#', 2, { ...request, qos2Max: 2 })
      for (const [index, qos] of ([1, 1, 2, 1, 2, 1, 2] as const).entries()) test.send('a', `${index}`, qos)
      await test.pass(0)
      assert.deepEqual(link.bodies, [...'01234'])
      assert.deepEqual(await test.drain(link), [...'0123456'])
    }
  })

  it('leaves no packet id of QoS 2 open at the client', async () => {
    const test = new SessionsFixture()
    const first = await test.subscriber('c', '#', 2, { receiveMax: 2 })
    for (const name of ['sent', 'denied', 'unsent']) test.send(name, name, 2, { ttlMs: 1000 })
    await test.pass(0)
    first.client.end('lost')
    await test.pass(5000)
    const link = await test.connect('c', {
      permit: { ...PERMIT_ALL, mayReceive: (name) => name !== 'denied' },
    })
    assert.deepEqual([link.bodies, link.releases], [['sent*'], first.packetIds.slice(1)])
  })

  it('expires after its disconnect, or after the restart that ended its connection', async () => {
    const test = new SessionsFixture()
    await test.connect('online', { expirySeconds: 10 })
    await test.connect('zero')
    await test.connect('zero', { expirySeconds: 0 })
    const { client } = await test.connect('offline')
    client.end('normal', 10)
    await test.pass(6000)
    await test.restart('kill')
    for (const ids of [['offline', 'online'], ['online'], []]) {
      await test.pass(3500)
      assert.deepEqual([...test.sessions.reports.ids()].sort(), ids)
    }
  })
})

describe('a will', () => {
  it('follows a lost connection, and precedes the messages of a takeover', async () => {
    const test = new SessionsFixture()
    const watcher = await test.subscriber('w', 'will')
    for (const cause of ['normal', 'lost'] as const)
      (await test.connect(cause, { will: willOf(cause) })).client.end(cause)
    await test.connect('c', { ...CLEAN, will: willOf('old') })
    const { client } = await test.connect('c', CLEAN)
    client.publish(topicMessage('will', 'new'), 0, false, 0)
    assert.deepEqual(await test.drain(watcher), ['lost', 'old', 'new'])
  })

  it('waits for its delay or the end of the session', async () => {
    const test = new SessionsFixture()
    const watcher = await test.subscriber('w', 'will')
    for (const id of ['delayed', 'expired', 'resumed', 'cleaned', 'deleted']) {
      const { client } = await test.connect(id, {
        will: willOf(id, 5),
        expirySeconds: id === 'expired' ? 2 : 60,
      })
      client.end('lost')
    }
    await test.connect('resumed')
    await test.connect('cleaned', CLEAN)
    test.sessions.delete('deleted')
    await test.pass(4900)
    assert.deepEqual(watcher.bodies, ['cleaned', 'deleted', 'expired'])
    await test.pass(300)
    assert.deepEqual(watcher.bodies.slice(3), ['delayed'])
  })

  it('is published once after a restart, unless its client returns or has lost the permission [sweep]', async () => {
    for (const how of ['kill', 'stop'] as const) {
      const test = new SessionsFixture()
      await test.subscriber('w', 'will')
      for (const id of ['gone', 'back', 'denied'])
        await test.connect(id, { ...CLEAN, user: id, will: willOf(id) })
      await test.restart(how)
      test.sessions.permitOf = ({ user }) => ({ ...PERMIT_ALL, mayPublish: () => user !== 'denied' })
      await test.pass(DEFAULT_LIMITS.willGraceMs - 1000)
      await test.connect('back', CLEAN)
      await test.pass(2000)
      await test.restart(how)
      await test.pass(DEFAULT_LIMITS.willGraceMs + 1000)
      assert.deepEqual((await test.connect('w')).bodies, ['gone'])
    }
  })

  it('stays denied at a broker that does not know the permissions', async () => {
    const test = new SessionsFixture()
    await test.subscriber('w', 'will')
    await test.connect('c', { permit: { ...PERMIT_ALL, mayPublish: () => false }, will: willOf('denied') })
    await test.restart('kill')
    await test.pass(DEFAULT_LIMITS.willGraceMs + 1000)
    assert.deepEqual((await test.connect('w')).bodies, [])
  })

  it('waits for a later turn when many connections end at once', async () => {
    const test = new SessionsFixture()
    const watcher = await test.subscriber('w', 'will', 0, CLEAN)
    const ids = Array.from({ length: 600 }, (_, index) => `${index}`)
    for (const id of ids) await test.connect(id, { ...CLEAN, will: willOf(id) })
    for (const id of ids) test.sessions.disconnect(id)
    assert.ok(watcher.packets.length <= 256)
    const returning = test.connect('599')
    assert.equal(watcher.bodies.at(-1), '599')
    await returning
    assert.deepEqual((await test.drain(watcher)).sort(), ids.sort())
  })
})
