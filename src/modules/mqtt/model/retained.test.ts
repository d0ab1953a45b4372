import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { CLEAN, SessionsFixture, topicMessage } from '../test-kit/test-sessions.ts'
import { PERMIT_ALL, type SessionPermit } from './types/permit.ts'

const RETAINED = { isRetained: true }

function retainMany(test: SessionsFixture, count: number): string[] {
  const bodies = Array.from({ length: count }, (_, index) => `${index}`)
  for (const body of bodies) test.send(`a/${body}`, body, 1, RETAINED)
  return bodies
}

describe('retained messages', () => {
  it('are replaced, deleted and expire, also through a crash', async () => {
    const test = new SessionsFixture()
    retainMany(test, 4)
    test.send('a/0', 'new', 2, { ...RETAINED, ttlMs: 9000 })
    test.send('a/1', '', 0, RETAINED)
    test.send('a/2', 'short', 0, { ...RETAINED, ttlMs: 1000 })
    test.sessions.deleteRetained('a/3')
    const expiresMs = test.engine.nowMs + 9000
    await test.stored()
    await test.restart('kill')
    await test.pass(2000)
    assert.deepEqual(
      Array.from(test.engine.state.all(), (queue) => test.engine.statusOf(queue).ready),
      [1],
    )
    const link = await test.connect('c')
    link.subscribe('a/+', 1, { identifier: 5 })
    await test.drain(link)
    assert.deepEqual(link.packets, [
      { ...link.packets[0], body: 'new', qos: 1, isRetained: true, identifiers: [5], expiresMs },
    ])
    assert.deepEqual([...test.sessions.reports.branches('a')], [{ name: 'a/0', count: 1, bytes: 3 }])
    assert.equal((await test.sessions.reports.retained('a/0'))?.note, 2)
  })

  it('follow Retain Handling, and skip shared subscriptions', async () => {
    const test = new SessionsFixture()
    retainMany(test, 1)
    const link = await test.subscriber('c', '$share/g/#')
    const counts: number[] = []
    for (const retainHandling of [1, 1, 2, 0]) {
      link.subscribe('#', 1, { retainHandling })
      counts.push((await test.drain(link)).length)
    }
    assert.deepEqual(counts, [1, 1, 1, 2])
  })

  it('arrive at the pace of the client, and never after a newer message [sweep]', async () => {
    for (const request of [CLEAN, {}]) {
      const test = new SessionsFixture()
      test.limit({ backlogCountMax: 1000 })
      const bodies = retainMany(test, 1500)
      const link = await test.subscriber('c', 'a/#', 1, { ...request, receiveMax: 50 })
      assert.equal(link.packets.length, 50)
      test.send('a/1498', 'live')
      test.send('a/1499', 'replaced', 1, RETAINED)
      test.send('a/1500', 'added', 1, RETAINED)
      assert.deepEqual(
        (await test.drain(link)).sort(),
        [...bodies.slice(0, -2), 'live', 'replaced', 'added'].sort(),
      )
    }
  })

  it('precede a message that is published right after the subscription', async () => {
    const test = new SessionsFixture()
    retainMany(test, 1)
    const link = await test.connect('c')
    link.subscribe('a/0')
    test.send('a/0', 'live', 0)
    assert.deepEqual(await test.drain(link), ['0', 'live'])
  })

  it('continue after a disconnect, and begin again after a crash [sweep]', async () => {
    for (const crashes of [false, true]) {
      const test = new SessionsFixture()
      retainMany(test, 700)
      await test.subscriber('c', '#', 1, { receiveMax: 1 })
      if (crashes) await test.restart('kill')
      const link = await test.connect('c')
      await test.drain(link)
      assert.equal(new Set(link.packets.map(({ body }) => body)).size, 700)
      assert.equal(link.packets.length > 700, crashes)
      await test.restart('stop')
      assert.deepEqual(await test.drain(await test.connect('c')), [])
    }
  })

  it('follow no newer message after a crash, unless the client has subscribed again [sweep]', async () => {
    for (const subscribesAgain of [false, true]) {
      const test = new SessionsFixture()
      retainMany(test, 700)
      const first = await test.subscriber('c', '#', 1, { receiveMax: 1 })
      test.send('a/699', 'live')
      if (subscribesAgain) first.subscribe('#')
      await test.stored()
      await test.restart('kill')
      const bodies = await test.drain(await test.connect('c'))
      assert.deepEqual(
        ['live', '698', '699'].map((body) => bodies.includes(body)),
        [true, true, subscribesAgain],
      )
    }
  })

  it('are not left out for a newer message that the session does not get', async () => {
    const test = new SessionsFixture()
    const last = retainMany(test, 700).slice(-4)
    const permit: SessionPermit = { ...PERMIT_ALL, mayReceive: (_, { exchange }) => exchange !== 'topic' }
    const first = await test.connect('c', { permit, receiveMax: 1 })
    first.subscribe('a/#', 1, { isNoLocal: true })
    first.client.publish(topicMessage('a/696', 'own'), 1, false, 0)
    test.sessions.deliver(Object.assign(topicMessage('a/697', 'hidden'), { exchange: 'topic' }), 1, true)
    first.client.end('normal')
    test.send('a/698', 'offline', 0)
    const { bridge = assert.fail() } = test.sessions
    bridge.onPublish = () => {
      throw new MqError('noPermission', 'no Pub')
    }
    assert.equal(test.send('a/699', 'refused'), 'denied')
    assert.deepEqual((await test.drain(await test.connect('c', { permit }))).slice(-4), last)
  })

  it('stay in memory if they are values of the broker', async () => {
    const test = new SessionsFixture()
    for (const body of '12') test.sessions.announce(topicMessage('$SYS/a', body))
    const [all, system] = [
      await test.subscriber('all', '#', 1, CLEAN),
      await test.subscriber('s', '$SYS/#', 1, CLEAN),
    ]
    test.sessions.announce(topicMessage('$SYS/a', '3'))
    assert.deepEqual([all.bodies, system.bodies, test.engine.entryNumber], [[], ['2', '3'], -1])
  })
})
