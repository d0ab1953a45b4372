import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { CLEAN, SessionsFixture, topicMessage, willOf } from '../test-kit/test-sessions.ts'
import { PERMIT_ALL } from './types/permit.ts'

describe('Sessions', () => {
  it('stores nothing for clean sessions that keep up', async () => {
    const test = new SessionsFixture()
    const link = await test.subscriber('c', 'a/+', 2, CLEAN)
    for (const qos of [0, 1, 2] as const) assert.equal(test.send('a/b', `${qos}`, qos), 'accepted')
    assert.equal(test.send('b', 'x'), 'noSubscribers')
    assert.deepEqual(await test.drain(link), ['0', '1', '2'])
    assert.equal(test.sessions.reports.session('c')?.inFlight, 0)
    link.client.end('normal')
    assert.equal(test.engine.entryNumber, -1)
    assert.deepEqual(Object.values(test.sessions.counts), [0, 0, 0, 0, 0, 0])
  })

  it('keeps the order across topics and QoS within Receive Maximum', async () => {
    for (const request of [CLEAN, {}]) {
      const test = new SessionsFixture()
      const link = await test.subscriber('c', '#', 2, { ...request, receiveMax: 2 })
      for (const [index, qos] of ([1, 0, 2, 1, 0, 2, 0] as const).entries())
        test.send(`t${index}`, `${index}`, qos)
      await test.pass(0)
      assert.deepEqual(link.bodies, [...'012'])
      assert.deepEqual(await test.drain(link), [...'0123456'])
    }
  })

  it('sends one copy for each subscription identifier, or merges them', async () => {
    for (const request of [CLEAN, { ...CLEAN, receiveMax: 1 }, {}]) {
      const test = new SessionsFixture()
      const link = await test.subscriber('c', 'a/#', 0, request)
      link.subscribe('a', 2)
      link.subscribe('b/#', 1, { identifier: 7 })
      link.subscribe('b', 1, { identifier: 268_435_455 })
      test.send('b', 'two')
      test.send('a', 'highest', 2)
      test.limit({ mergesOverlaps: true })
      test.send('b', 'one')
      await test.drain(link)
      assert.deepEqual(
        link.packets.map(({ body, identifiers, qos }) => `${body} ${qos} ${identifiers}`),
        ['two 1 7', 'two 1 268435455', 'highest 2 0', 'one 1 7,268435455'],
      )
    }
  })

  it('applies No Local and Retain As Published', async () => {
    const test = new SessionsFixture()
    const [own, plain] = [await test.connect('own'), await test.subscriber('plain', 'a')]
    own.subscribe('a', 1, { isNoLocal: true, keepsRetain: true })
    own.client.publish(topicMessage('a', 'mine'), 1, false, 0)
    test.send('a', 'other', 1, { isRetained: true })
    assert.deepEqual(await test.drain(own), ['other'])
    assert.deepEqual([own.packets[0]?.isRetained, plain.packets[1]?.isRetained], [true, false])
  })

  it('counts each message that a limit drops', async () => {
    const test = new SessionsFixture()
    test.limit({ qos0BacklogMax: 2, backlogCountMax: 4 })
    const link = await test.subscriber('c', 'a')
    Object.assign(link, { isWritable: false, bodyBytesMax: 1 })
    for (const body of '123') test.send('a', body, 0)
    for (const body of ['large', '4', '5']) test.send('a', body)
    await test.pass(0)
    link.isWritable = true
    link.client.resume()
    assert.deepEqual(await test.drain(link), [...'124'])
    link.client.end('lost')
    test.send('a', '6', 0)
    test.send('a', '7', 1, { ttlMs: 1000 })
    test.send('a', '8')
    await test.pass(1001)
    assert.ok(test.sessions.delete('c'))
    const dropped = { backlog: 1, slow: 1, offline: 1, expired: 1, denied: 0, tooLarge: 1, sessionEnded: 1 }
    assert.deepEqual(test.sessions.totals.dropped, dropped)
  })

  it('refuses invalid names, and what exceeds a limit', async () => {
    const test = new SessionsFixture()
    test.limit({ levelsMax: 2, subscriptionsMax: 1, sessionsMax: 1, retainedMax: 1 })
    const link = await test.connect('c')
    for (const filter of ['', 'a#', '#/a', '+a', 'a\0', '$share/g', '$share/g/', '$share//a', '$share/+/a'])
      assert.equal(link.subscribe(filter), 'invalid', filter)
    assert.deepEqual(
      ['//', '/', '/', 'b'].map((filter) => link.subscribe(filter)),
      ['overLimit', 'granted', 'granted', 'overLimit'],
    )
    assert.deepEqual(
      ['', '+', '//', '/', '/', 'b'].map((name) => test.send(name, 'x', 0, { isRetained: true })),
      ['invalid', 'invalid', 'overLimit', 'accepted', 'accepted', 'overLimit'],
    )
    await assert.rejects(test.connect('d'), /limit of 1 sessions/)
  })

  it('returns to the state of the log after a failed write [sweep]', async () => {
    const test = new SessionsFixture()
    const first = await test.subscriber('c', 'a')
    test.send('a', 'stored')
    await test.stored()
    const mend = test.disk.fail(
      ({ kind, path }) => kind.startsWith('write') && path.includes('commitlog'),
      'ENOSPC',
    )
    first.subscribe('b')
    test.send('a', 'failed', 1, { isRetained: true })
    assert.equal(await test.stored(), false)
    mend()
    await test.pass(5000)
    const { retained, subscriptions } = test.sessions.counts
    assert.deepEqual([first.closedFor, retained, subscriptions], ['unavailable', 0, 1])
    assert.deepEqual((await test.connect('c')).bodies, ['stored*'])
  })

  it('stops growing at its memory limit, and frees all that it has counted', async () => {
    const test = new SessionsFixture()
    const deep = '/'.repeat(100)
    const link = await test.subscriber('c', `${deep}a`, 1, { will: willOf('gone') })
    link.subscribe(`$share/g/${deep}b`)
    test.send('r', 'x', 0, { isRetained: true })
    assert.ok(test.sessions.counts.memoryBytes > 20_000)
    test.limit({ memoryBytesMax: test.sessions.counts.memoryBytes })
    assert.deepEqual(
      [link.subscribe('b'), test.send('s', 'x', 0, { isRetained: true })],
      ['overLimit', 'overLimit'],
    )
    await assert.rejects(test.connect('new'), /mqttStateBytesMax/)
    await test.connect('c', { will: willOf('gone') })
    for (const body of ['y', '']) assert.equal(test.send('r', body, 0, { isRetained: true }), 'noSubscribers')
    test.sessions.delete('c')
    await test.pass(0)
    assert.equal(test.sessions.counts.memoryBytes, 0)
  })

  it('accepts a client whose will is denied, and drops the will', async () => {
    const test = new SessionsFixture()
    const watcher = await test.subscriber('w', 'will')
    await test.connect('c', { will: willOf('gone'), permit: { ...PERMIT_ALL, mayPublish: () => false } })
    test.sessions.disconnect('c')
    assert.deepEqual([await test.drain(watcher), test.sessions.totals.refused.denied], [[], 1])
  })

  it('asks the permit of the present connection', async () => {
    const test = new SessionsFixture()
    const first = await test.subscriber('c', 'a/#', 1, { user: 'u' })
    first.subscribe('b')
    const stranger = { ...PERMIT_ALL, mayResume: (owner: string) => owner !== 'u' }
    await assert.rejects(test.connect('c', { permit: stranger }), /another user/)
    assert.equal(first.closedFor, undefined)
    const revoked = await test.connect('c', { permit: { ...PERMIT_ALL, isValid: false } })
    for (const name of ['a/secret', 'a/open']) test.send(name, name)
    assert.deepEqual([first.closedFor, await test.drain(revoked)], ['takenOver', []])
    const allows = (name: string): boolean => name !== 'b' && name !== 'a/secret'
    const permit = { ...PERMIT_ALL, mayPublish: allows, mayReceive: allows, maySubscribe: allows }
    const link = await test.connect('c', { permit })
    assert.deepEqual([link.bodies, test.sessions.counts.subscriptions], [['a/open'], 1])
    assert.equal(link.subscribe('b'), 'denied')
    assert.equal(link.client.publish(topicMessage('b', ''), 1, false, 0), 'denied')
  })

  it('reports first levels and messages to the bridge', async () => {
    const test = new SessionsFixture()
    const levels: string[] = []
    test.sessions.bridge = {
      mappings: [],
      isGuarded: () => false,
      bypasses: () => false,
      countMissed: () => undefined,
      isTopicDenied: () => false,
      topicNamedBy: () => undefined,
      topicFor: () => undefined,
      prepareFilters: () => undefined,
      onDuplicate: () => 0,
      admitFilter: () => true,
      filtersChanged: (level, isUsed) => levels.push(`${level} ${isUsed}`),
      onPublish: ({ key }) => {
        throw new MqError(key === 'T' ? 'noPermission' : 'busy', 'refused')
      },
    }
    const link = await test.subscriber('c', '#', 1, CLEAN)
    assert.equal(test.sessions.deliver(topicMessage('T/a', '0'), 1, true), false)
    for (const filter of ['T/a', '$share/g/T/b']) link.subscribe(filter)
    assert.equal(test.sessions.deliver(topicMessage('T/a', '1'), 1, true), true)
    assert.equal(test.send('T', '2'), 'denied')
    assert.throws(() => test.send('U', '3'), { kind: 'busy' })
    link.client.end('normal')
    assert.deepEqual([link.bodies, levels], [['1'], ['T true', 'T false']])
  })
})

describe('shared subscriptions', () => {
  it('rotate among the members that have room', async () => {
    for (const request of [CLEAN, {}]) {
      const test = new SessionsFixture()
      const slow = await test.subscriber('slow', '$share/g/a', 1, { ...request, receiveMax: 2 })
      const fast = await test.subscriber('fast', '$share/g/a', 1, { ...request, receiveMax: 2 })
      for (const body of '12345678') test.send('a', body)
      assert.deepEqual([await test.drain(fast), slow.bodies], [[...'245678'], [...'13']])
    }
  })

  it('pass on what a clean member has not acknowledged, unless it has QoS 2', async () => {
    const test = new SessionsFixture()
    const first = await test.subscriber('first', '$share/g/a', 2, CLEAN)
    for (const qos of [1, 2] as const) test.send('a', `${qos}`, qos)
    const second = await test.subscriber('second', '$share/g/a', 2, CLEAN)
    first.client.end('lost')
    assert.deepEqual([first.bodies, await test.drain(second)], [['1', '2'], ['1']])
  })

  it('keep messages for any member through a crash, and end with the last one', async () => {
    const test = new SessionsFixture()
    const offline = await test.subscriber('offline', '$share/g/a')
    offline.client.end('normal')
    for (const body of '123') test.send('a', body)
    await test.stored()
    await test.restart('kill')
    const link = await test.subscriber('new', '$share/g/a', 1, { receiveMax: 1 })
    assert.deepEqual(link.bodies, ['1'])
    assert.deepEqual(
      [...test.sessions.reports.shares()],
      [{ filter: '$share/g/a', members: 2, connected: 1, backlog: 2 }],
    )
    for (const id of ['offline', 'new']) test.sessions.delete(id)
    assert.deepEqual([[...test.engine.state.all()], test.sessions.totals.dropped.sessionEnded], [[], 3])
  })

  it('skip a member that may not read the topic', async () => {
    const test = new SessionsFixture()
    await test.subscriber('denied', '$share/g/a', 1, { permit: { ...PERMIT_ALL, mayReceive: () => false } })
    const link = await test.subscriber('c', '$share/g/a', 1, { receiveMax: 1 })
    for (const body of '123') test.send('a', body)
    assert.deepEqual(await test.drain(link), [...'123'])
  })
})
