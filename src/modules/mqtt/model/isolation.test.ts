import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CLEAN, SessionsFixture, topicMessage } from '../test-kit/test-sessions.ts'
import type { ClientChannel } from './state/session.ts'
import { PERMIT_ALL } from './types/permit.ts'

const BLIND = { ...PERMIT_ALL, mayReceive: () => false }

describe('a member of a shared subscription that may not read', () => {
  it('takes nothing from a member that is offline', async () => {
    const test = new SessionsFixture()
    const worker = await test.subscriber('worker', '$share/g/#')
    worker.client.end('normal')
    test.send('a', '1')
    const other = await test.subscriber('other', '$share/g/#', 1, { ...CLEAN, permit: BLIND })
    test.send('a', '2')
    assert.deepEqual(await test.drain(other), [])
    assert.deepEqual(await test.drain(await test.connect('worker')), ['1', '2'])
  })

  it('takes nothing from a busy member that leaves', async () => {
    const test = new SessionsFixture()
    const worker = await test.subscriber('worker', '$share/g/#', 1, { ...CLEAN, receiveMax: 1 })
    await test.subscriber('other', '$share/g/#', 1, { ...CLEAN, permit: BLIND })
    for (const body of '123') test.send('a', body)
    await test.pass(1)
    const next = await test.subscriber('next', '$share/g/#', 1, CLEAN)
    worker.client.end('lost')
    assert.deepEqual((await test.drain(next)).sort(), [...'123'])
  })

  it('does not wait behind a message that nobody may read', async () => {
    const test = new SessionsFixture()
    const permit = { ...PERMIT_ALL, mayReceive: (name: string) => name === 'b' }
    const link = await test.subscriber('c', '$share/g/#', 1, { permit })
    for (const name of 'ab') test.send(name, name)
    assert.deepEqual([await test.drain(link), test.sessions.totals.dropped.denied], [['b'], 1])
  })
})

describe('a client with many subscriptions for one topic', () => {
  it('gets a limited number of copies, with all identifiers', async () => {
    const test = new SessionsFixture()
    const link = await test.connect('c', CLEAN)
    for (let count = 1; count <= 40; count++)
      link.subscribe(`${'a/'.repeat(count)}#`, 0, { identifier: count })
    test.send('a/'.repeat(40), 'x', 0)
    assert.equal((await test.drain(link)).length, 16)
    assert.equal(new Set(link.packets.flatMap(({ identifiers }) => identifiers)).size, 40)
  })

  it('gets the copies of its shared subscriptions at its own pace', async () => {
    const test = new SessionsFixture()
    const link = await test.connect('c', CLEAN)
    for (let group = 0; group < 40; group++) link.subscribe(`$share/${group}/a`, 0)
    test.send('a', 'x', 0)
    assert.equal(link.packets.length, 16)
    assert.equal((await test.drain(link)).length, 40)
  })

  it('leaves no callbacks behind when it repeats them without reading', async (t) => {
    const test = new SessionsFixture()
    test.send('a', 'x', 1, { isRetained: true })
    const link = await test.connect('c', CLEAN)
    const outlet = link.client as typeof link.client & ClientChannel
    const whenFreed = outlet.whenCapacityFreed.bind(outlet)
    let waiting = 0
    t.mock.method(outlet, 'whenCapacityFreed', (callback: () => void) => {
      waiting++
      whenFreed(() => waiting--)
      whenFreed(callback)
    })
    link.isWritable = false
    for (let round = 0; round < 5; round++) {
      for (const filter of ['a', '$share/g/b', '$share/h/b']) link.subscribe(filter)
      test.send('b', 'x')
      await test.pass(1)
      for (const filter of ['a', '$share/g/b']) link.client.unsubscribe(filter)
    }
    assert.ok(waiting <= 3, `${waiting} callbacks`)
  })
})

describe('a retained message', () => {
  it('is not overtaken by a message that its subscriber does not get', async () => {
    const test = new SessionsFixture()
    test.send('a', 'retained', 1, { isRetained: true })
    const link = await test.connect('c', CLEAN)
    link.subscribe('#')
    test.sessions.deliver(topicMessage('a', 'of a topic'), 1, true)
    assert.deepEqual(await test.drain(link), ['retained'])
  })
})

describe('packet ids without PUBREL', () => {
  it('count in the memory limit', async () => {
    const test = new SessionsFixture()
    const { client } = await test.connect('c')
    const publish = (packetId: number): string => client.publish(topicMessage('a', 'x'), 2, false, packetId)
    test.limit({ memoryBytesMax: test.sessions.counts.memoryBytes + 1 })
    for (let packetId = 1; packetId <= 64; packetId++) assert.equal(publish(packetId), 'noSubscribers')
    assert.deepEqual([publish(65), client.release(1), publish(65)], ['overLimit', true, 'noSubscribers'])
    test.sessions.delete('c')
    assert.equal(test.sessions.counts.memoryBytes, 0)
  })
})
